// The contract between a pure core and its driver, which is the same in production and in the simulator. Every input is
// a value, the time is passed as an argument, and the effects are returned as a list. A core never accesses a clock, a
// socket or a disk.
import type { EventName } from '../monitoring/events.ts'
import type { Millis, NodeId, StoreId } from '../cluster/ids.ts'
import type { Caller } from '../messages/access.ts'

/** Handle of one client connection, unique in its process. Never reused. */
export type ConnectionId = number

/**
 * A protocol state machine. `step` consumes one input and returns the effects in the order in which the driver must
 * start them. The core reuses the returned array, so the driver must finish reading it before the next step.
 */
export interface Core<Input, Effect> {
  step(now: Millis, input: Input): readonly Effect[]
  /**
   * The time at which the driver must deliver a `tick` input, or Infinity if none is needed. The driver reads this
   * field after every step.
   */
  readonly wakeAt: Millis
}

/**
 * The ids of a server and of its data directory. If a server id appears with another storeId, the server has lost its
 * data.
 */
export interface ServerStore {
  readonly id: NodeId
  readonly storeId: StoreId
}

/** The sender of a message between servers, as established by the link's handshake. */
export interface Sender extends ServerStore {
  /**
   * The link's negotiated protocol version. Messages and fields that were added in a later version (see since.ts) are
   * not sent on the link.
   */
  readonly version: number
  /** The address that the sender advertises. */
  readonly address?: string
}

/**
 * The inputs that every protocol core accepts. `M` is the type of messages from servers, and `C` is the type of
 * messages from clients.
 */
export type CommonInput<M, C> =
  /** The driver reports that `wakeAt` has been reached. */
  | { readonly kind: 'tick' }
  /** A message from another server. */
  | { readonly kind: 'message'; readonly from: Sender; readonly message: M }
  /** A message from a client connection (a clerk or the CLI). `version` is the protocol version, as in `Sender`. */
  | { readonly kind: 'client'; readonly connection: ConnectionId; readonly version: number; readonly message: C }
  /**
   * Identifies the caller on a client connection. This input arrives before the connection's first message and whenever
   * the caller changes. The default caller is `anybody`.
   */
  | { readonly kind: 'caller'; readonly connection: ConnectionId; readonly caller: Caller }
  /** A client connection has closed. Its pending replies are dropped. */
  | { readonly kind: 'clientGone'; readonly connection: ConnectionId }
  /**
   * The `write` effect with this token is durable. Completions come in the order of the effects
   * (R2).
   */
  | { readonly kind: 'written'; readonly token: number }

/**
 * The effects that every protocol core can return. `M` is the type of messages to servers, `C` the type of messages to
 * clients, and `W` the type of disk writes.
 */
export type CommonEffect<M, C, W> =
  /**
   * Sends a message to another server. The message is lost if there is no link to that server. Sending never fails and
   * never blocks.
   */
  | { readonly kind: 'send'; readonly to: NodeId; readonly message: M }
  /** Sends a message on a client connection. The message is dropped if the connection has closed. */
  | { readonly kind: 'reply'; readonly connection: ConnectionId; readonly message: C }
  /**
   * Makes `writes` durable, in order and after every earlier write effect. The driver then delivers a `written` input
   * with the same token.
   */
  | { readonly kind: 'write'; readonly token: number; readonly writes: readonly W[] }
  /** Sets the address of a server. With `dial`, the driver connects now instead of at the first message. */
  | { readonly kind: 'address'; readonly id: NodeId; readonly address: string; readonly dial?: true }
  /** Records an event for the log and the metrics. `name` is one of the names in events.ts. */
  | { readonly kind: 'event'; readonly name: EventName; readonly fields: Readonly<Record<string, unknown>> }
  /** Stops the process, because an invariant is broken or the store cannot be trusted. */
  | { readonly kind: 'halt'; readonly reason: string }
