// The contract between a pure core and its driver, the same in production and in the simulator.
// Every input is a value, time is an argument, and the effects come out as a list. A core never
// sees a clock, a socket or a disk.
import type { EventName } from './events.js'
import type { Millis, NodeId, StoreId } from './ids.js'
import type { Caller } from './messages/access.js'

/** Handle of one client connection, unique in its process. Never reused. */
export type ConnectionId = number

/**
 * A protocol state machine. `step` consumes one input and returns the effects in the order in which
 * they must be begun. The array belongs to the core and is reused by the next step: the driver
 * finishes with it before that.
 */
export interface Core<Input, Effect> {
  step(now: Millis, input: Input): readonly Effect[]
  /**
   * The time at which the driver must give a `tick` input; Infinity for never. The driver reads it after every step.
   */
  readonly wakeAt: Millis
}

/** A server and its store. The same id with another store means that the server has lost its data. */
export interface ServerStore {
  readonly id: NodeId
  readonly storeId: StoreId
}

/** The sender of a message between servers, as established by the link's handshake. */
export interface Sender extends ServerStore {
  /** The link's negotiated protocol version. Anything that since.ts lists under a later version is not transmitted. */
  readonly version: number
  /** The address that the sender advertises. Servers of 0.1.0 do not send it. */
  readonly address?: string
}

/** The inputs of every core. `M` is the type of messages from servers, `C` of those from clients. */
export type CommonInput<M, C> =
  /** From the driver: `wakeAt` was reached. */
  | { readonly kind: 'tick' }
  /** From another server. */
  | { readonly kind: 'message'; readonly from: Sender; readonly message: M }
  /** From a client connection (a clerk or the CLI). `version` is the protocol version, as in `Sender`. */
  | { readonly kind: 'client'; readonly connection: ConnectionId; readonly version: number; readonly message: C }
  /**
   * Identifies the caller on a client connection, before its first message and whenever that changes. The default is
   * `anybody`.
   */
  | { readonly kind: 'caller'; readonly connection: ConnectionId; readonly caller: Caller }
  /** A client connection has closed. Its pending replies are dropped. */
  | { readonly kind: 'clientGone'; readonly connection: ConnectionId }
  /**
   * The `write` effect with this token is durable. Completions come in the order of the effects
   * (R2).
   */
  | { readonly kind: 'written'; readonly token: number }

/** The effects of every core. `M` goes to servers, `C` to clients, `W` to the disk. */
export type CommonEffect<M, C, W> =
  /** To another server, by the link to it; lost when there is none. Never fails, never blocks. */
  | { readonly kind: 'send'; readonly to: NodeId; readonly message: M }
  /** To a client connection; dropped when it is gone. */
  | { readonly kind: 'reply'; readonly connection: ConnectionId; readonly message: C }
  /**
   * Make `writes` durable, in order, after every earlier write effect; then give `written` with the
   * token.
   */
  | { readonly kind: 'write'; readonly token: number; readonly writes: readonly W[] }
  /** Sets the address of a server. With `dial`, the driver connects now instead of at the first message. */
  | { readonly kind: 'address'; readonly id: NodeId; readonly address: string; readonly dial?: true }
  /** A fact for the log and the metrics; `name` is from the list in events.ts. */
  | { readonly kind: 'event'; readonly name: EventName; readonly fields: Readonly<Record<string, unknown>> }
  /** Stops the process, because an invariant is broken or the store cannot be trusted. */
  | { readonly kind: 'halt'; readonly reason: string }
