// A method of the API, independent of the protocol that carries it.
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import type { Revision, TxnRequest } from '@coppice/vkv/etcd'
import type { Passwords } from '../auth/passwords.ts'
import type { Users } from '../auth/users.ts'
import type { CallMetrics } from '../metrics/call-metrics.ts'
import type { Header } from '../schema/kv.ts'
import type { Message } from '../schema/message.ts'
import type { Connections } from '../store/connections.ts'
import type { GroupView } from '../store/group-view.ts'
import type { KeepAlives } from '../store/keep-alives.ts'
import type { LeaderMonitor } from '../store/leader-monitor.ts'
import type { TxnOutcome } from '../store/run-txn.ts'
import type { StandbyCopy } from '../store/standby-copy.ts'
import type { Store } from '../store/store.ts'
import type { Tokens } from '../store/tokens.ts'
import type { CallSlots } from './slots.ts'

/** The parts that all calls at one replica share. */
export interface Gateway {
  readonly access: GroupAccess
  /** Queries this replica's own copy of the state. */
  readonly readLocal: ReadAs
  readonly connections: Connections
  readonly keepAlives: KeepAlives
  readonly tokens: Tokens
  readonly users: Users
  readonly passwords: Passwords
  readonly leader: LeaderMonitor
  readonly copy: StandbyCopy
  readonly group: GroupView
  /** Set if etcd's metrics are exported. */
  readonly calls?: CallMetrics | undefined
  /** The etcd release that the API reports. */
  readonly version: string
  header(store: Store | undefined, revision: Revision): Header
}

/** One call, as its protocol has received it. */
export interface Call {
  readonly gateway: Gateway
  readonly protocol: 'grpc' | 'json'
  /** The access token, or '' if the caller has none. */
  readonly token: string
  /** The same object for all calls of one connection. */
  readonly connection: object
  /** The caller's address. */
  readonly from: string
  /** The caller wants its call to fail when the group is unreachable. */
  readonly requiresLeader: boolean
  /**
   * Aborts when the caller has disconnected or cancelled the call, at its deadline, and when the replica stops. It is
   * for calls that may wait indefinitely, and is created on first use.
   */
  readonly signal: AbortSignal
  /** Whether the caller has disconnected or cancelled the call, or its deadline has passed. */
  readonly isCanceled: boolean
  /** The memory for the call's response. */
  readonly slots: CallSlots
  /** Called when the caller has shown a valid token, or needs none. */
  onAuthenticated(): void
  /** Whether the caller's connection may be used by a user who logs in with a password. */
  admitsPassword(): boolean
  /** Calls `release` when the response is complete or the call has failed. */
  atEnd(release: () => void): void
  /**
   * Runs `work` with the caller's connection to the group, once the group can serve etcd requests. With `isStale`, the
   * copy of this standby may serve the reads and watches.
   */
  withStore<T>(work: (store: Store) => Promise<T>, isStale?: boolean): Promise<T>
}

/**
 * Sends one response of a stream. Resolves when the caller can receive more, and rejects if the caller has
 * disconnected.
 */
export type Send<Out> = (response: Out) => Promise<void>

/**
 * Like `Send`, for a response or a part of one that is already encoded for the call's protocol. The bytes are not
 * changed, so many calls can share them. The previous `Send` or `Write` must have resolved.
 */
export type Write = (bytes: Uint8Array, endsMessage: boolean) => Promise<void>

interface Signature<In, Out> {
  /** The gRPC path. */
  readonly name: string
  /** The paths of the JSON gateway, below /v3. */
  readonly paths: readonly string[]
  /**
   * In a secured cluster, a token is `required` by default. An `optional` one is checked if the caller sends one, and
   * an `ignored` one is left to the method.
   */
  readonly token?: 'required' | 'optional' | 'ignored'
  readonly request: Message<In, never>
  readonly response: Message<unknown, Out>
}

/** A method that is one transaction. */
export interface Transaction<In, Out> {
  /** Whether the response is that of the transaction's only step. */
  readonly isLoneStep: boolean
  of(request: In): TxnRequest
  respond(call: Call, store: Store, outcome: TxnOutcome): Out
}

export interface UnaryMethod<In = unknown, Out = object> extends Signature<In, Out> {
  unary(call: Call, request: In): Promise<Out>
  /** Lets gRPC take its direct path instead of `unary`. */
  readonly transaction?: Transaction<In, Out>
}

export interface StreamingMethod<In = unknown, Out = object> extends Signature<In, Out> {
  /** Set if the stream returns many keys, and ends by itself. It is then admitted and drained like a unary call. */
  readonly isList?: boolean
  /** The stream ends when the promise settles. */
  stream(call: Call, requests: AsyncIterable<In>, send: Send<Out>, write: Write): Promise<void>
}

export type Method = UnaryMethod | StreamingMethod

/**
 * Defines a method. The compiler checks the handler against the method's message types, and the result has the untyped
 * form that the method table needs.
 */
export function method<In, Out>(definition: UnaryMethod<In, Out> | StreamingMethod<In, Out>): Method {
  return definition as unknown as Method
}

/**
 * Builds a unary handler that runs `run` with the store. The handler adds a response header, which contains the
 * revision that `run` returns.
 */
export function withHeader<In, Out extends object>(
  run: (store: Store, request: In, call: Call) => Promise<Out & { readonly revision: Revision }>,
): (call: Call, request: In) => Promise<Out & { header: Header }> {
  return (call, request) =>
    call.withStore(async (store) => {
      const response = await run(store, request, call)
      return Object.assign(response, { header: call.gateway.header(store, response.revision) })
    })
}
