// Data-plane messages, which clients, the primary and backups exchange for operations and reads (PROTOCOL 4–6). The
// encoders are in codec/. A batch of operations travels as a byte range, and only the code that processes the
// operations decodes it.
import type { ClerkId, Epoch, Index, Millis, NodeId, RequestId } from '../cluster/ids.ts'

/**
 * A batch of operations in `buffer` at [start, end), in the layout count × (u32 length · operation). The batch is a
 * view of a received frame, and is valid only during the current `step` call of the protocol core.
 */
export interface Ops {
  readonly buffer: Uint8Array
  readonly start: number
  readonly end: number
}

/** Copies a batch of operations, for a receiver that keeps the batch after the current `step` call has returned. */
export function ownOps({ buffer, start, end }: Ops): Ops {
  return { buffer: buffer.slice(start, end), start: 0, end: end - start }
}

/** Clerk → primary: a batch of consecutive requests of one client session. */
export interface RequestsMessage {
  readonly kind: 'requests'
  readonly clerkId: ClerkId
  readonly firstRequestId: RequestId
  /** The clerk has completed all requests below this id, so the group may forget their replies. */
  readonly firstIncomplete: RequestId
  readonly count: number
  readonly ops: Ops
  /**
   * If set, the requests must execute in order. While the clerk has to resend one request, the primary refuses all
   * later requests with the reason `wait` (rule O3).
   */
  readonly ordered?: true | undefined
}
/**
 * Clerk → primary: registers a client session and requests its clerkId. A retry with the same nonce gets the same id.
 */
export interface RegisterMessage {
  readonly kind: 'register'
  readonly nonce: Uint8Array
}
/**
 * Clerk → primary: the clerk will not resend the requests with ids `from` to `to`, inclusive. The primary answers those
 * requests that it has already executed, and turns the others into no-ops.
 */
export interface SkipMessage {
  readonly kind: 'skip'
  readonly clerkId: ClerkId
  readonly from: RequestId
  readonly to: RequestId
  readonly firstIncomplete: RequestId
}
/** Clerk → any replica: a batch of reads, ids firstReadId, firstReadId + 1, … */
export interface ReadsMessage {
  readonly kind: 'reads'
  readonly firstReadId: number
  /**
   * A replica that has not reached this epoch, or whose nextIndex is below `minIndex`, refuses the reads as `behind`.
   * This guarantees read-your-writes.
   */
  readonly minEpoch: Epoch
  readonly minIndex: Index
  /** True: stale answers are allowed, so the replica needs no lease. */
  readonly stale: boolean
  readonly count: number
  readonly ops: Ops
}
/**
 * Clerk → any replica of the epoch: subscribes to the committed changes of `stream`, in order. With `exact`, a change's
 * topic must equal `topic`; otherwise `topic` is a prefix. If the watchId is already in use, that watch is restarted.
 */
export interface WatchMessage {
  readonly kind: 'watch'
  /** The clerk's id for the watch on this connection. */
  readonly watchId: number
  readonly stream: number
  readonly exact: boolean
  readonly topic: Uint8Array
  /** The first index whose changes are wanted, or 0 to start now. */
  readonly from: Index
  /** The number of bytes that the replica may send before the clerk grants more credit. */
  readonly credit: number
  /** Asks for changes with empty payloads. */
  readonly topicsOnly?: true | undefined
  /** Asks the state machine to select and encode the changes. It defines these bytes. */
  readonly view?: Uint8Array | undefined
}
/** Clerk → replica: cancels a watch. */
export interface UnwatchMessage {
  readonly kind: 'unwatch'
  readonly watchId: number
}
/**
 * Clerk → replica: the clerk has consumed `bytes` bytes of the watch's changes, so the replica may send that many more.
 * A credit of 0 bytes asks for a progress notification.
 */
export interface CreditMessage {
  readonly kind: 'credit'
  readonly watchId: number
  readonly bytes: number
}
/** A data-plane message from a clerk to a replica. */
export type ClerkToReplica =
  RequestsMessage | RegisterMessage | SkipMessage | ReadsMessage | WatchMessage | UnwatchMessage | CreditMessage

/** Status of a request in `replies`: executed. */
export const REPLY_OK = 0 // the bytes are the state machine's reply
/**
 * Status of a request in `replies`: the clerk gave the request up with a Skip message, and the Skip arrived first. The
 * request was not applied and never will be.
 */
export const REPLY_SKIPPED = 1
/** Status of a request in `replies`: executed, but its reply was too large to store. */
export const REPLY_FORGOTTEN = 2

/** Replica → clerk: replies of consecutive requests: count × (u8 status · u32 length · bytes). */
export interface RepliesMessage {
  readonly kind: 'replies'
  readonly clerkId: ClerkId
  readonly firstRequestId: RequestId
  readonly count: number
  /**
   * The epoch of the replying primary. The next field, `minIndex`, is an index above the log entries of all the
   * answered requests. The clerk sends both values with later reads, so that those reads see its writes.
   */
  readonly epoch: Epoch
  readonly minIndex: Index
  readonly replies: Ops
}
/** Primary → clerk: the clerkId for a nonce. */
export interface RegisteredMessage {
  readonly kind: 'registered'
  readonly nonce: Uint8Array
  readonly clerkId: ClerkId
  readonly epoch: Epoch
}

/**
 * The reason why a request, a read or a registration was rejected. The rejected frame causes no execution, now or
 * later.
 */
export type RefusalReason =
  | 'moved' // not the primary of an active epoch; `primary` and `epoch` name it, if known
  | 'outOfOrder' // `expected` is the next requestId this clerk must send
  | 'stale' // requestId < firstIncomplete: the clerk itself has reported the request complete
  | 'window' // the requestId lies beyond the window, firstIncomplete + W
  | 'overloaded' // too much in flight, or a member with free space is about to lead; retry later
  | 'sessionExpired' // the group does not know this clerkId
  | 'behind' // this replica has not reached minEpoch / minIndex, or the clerk's own firstIncomplete
  | 'retry' // the epoch or the lease ended while the read waited
  | 'invalid' // the operation or query failed validation; `message` says why
  | 'tooLarge'
  | 'denied' // the token does not allow it; `message` says why
  | 'noSpace' // the group lacks free space; `message` says where
  | 'unsupported' // like `invalid`, but a newer state machine version would accept it
  | 'wait' // resend once all requests below `expected` are answered. Only for ordered requests
/** Replica → clerk: `count` requests, starting at `firstId`, were refused. */
export interface RefusedMessage {
  readonly kind: 'refused'
  readonly of: 'requests' | 'register' | 'skip' | 'reads'
  /** 0 when `of` is register or reads. */
  readonly clerkId: ClerkId
  /** First refused requestId or readId. */
  readonly firstId: number
  /**
   * The number of refused ids. For the reason `denied`, there are two cases:
   * - If the token is no longer valid, or the session belongs to another token, the count covers the whole frame. All
   * later requests and skips of the session are then rejected too.
   * - If only one operation is not allowed, the count is 1 and `expected` is above 0. As with `invalid`, the clerk must
   * send a skip for that id.
   */
  readonly count: number
  readonly reason: RefusalReason
  /**
   * The requestId that the clerk must send next, if the reason is outOfOrder, invalid, unsupported, noSpace or wait, or
   * if a single operation was denied. Otherwise 0.
   */
  readonly expected: RequestId
  readonly epoch: Epoch
  readonly primary: NodeId | ''
  readonly message: string
}
/**
 * Replica → clerk: the answers to some of the reads in one `reads` message. The layout is count × (u32 offset from
 * firstReadId · u32 length · bytes).
 */
export interface ReadRepliesMessage {
  readonly kind: 'readReplies'
  readonly firstReadId: number
  readonly count: number
  readonly epoch: Epoch
  /** All entries that these answers depend on are below this index. */
  readonly minIndex: Index
  /** For stale reads, the time in ms since this replica last knew that it was up to date. Otherwise 0. */
  readonly ageMs: number
  readonly replies: Ops
}
/**
 * Replica → clerk: changes of a watch, in the layout of changes.ts. This message and its predecessors contain all
 * changes of the entries below index `next`. The message may also contain the first changes of entry `next`. A message
 * without changes means that the watch has caught up with the commit index. A `next` of 0 says only
 * that the replica has accepted the watch, and is reading its history from the disk.
 */
export interface ChangesMessage {
  readonly kind: 'changes'
  readonly watchId: number
  readonly epoch: Epoch
  readonly next: Index
  readonly changes: Ops
}
/** The reason why a replica has ended a watch. */
export type WatchEndReason =
  | 'compacted' // the next change is no longer kept; changes are available from `floor` on
  | 'moved' // this replica has left the group or cannot confirm its membership; resume elsewhere
  | 'overloaded' // too many watches here
  | 'denied' // the token does not, or no longer, allow the watch
  | 'unsupported' // the state machine does not know the watch's view. Only for watches with a view
/** Replica → clerk: this replica has ended the watch. */
export interface WatchEndMessage {
  readonly kind: 'watchEnd'
  readonly watchId: number
  readonly epoch: Epoch
  readonly reason: WatchEndReason
  /** The compaction floor if the reason is `compacted`; otherwise 0. */
  readonly floor: Index
}
/** A data-plane message from a replica to a clerk. */
export type ReplicaToClerk =
  RepliesMessage | RegisteredMessage | RefusedMessage | ReadRepliesMessage | ChangesMessage | WatchEndMessage

/** Primary → backup (R1): one record, and the primary's commit index. */
export interface AppendMessage {
  readonly kind: 'append'
  readonly epoch: Epoch
  readonly prevIndex: Index // first index of the record
  readonly prevEntryEpoch: Epoch // epoch of entry prevIndex − 1
  readonly commitIndex: Index
  readonly record: Uint8Array
}
/**
 * Backup → primary (R2): all entries below durableIndex are on the backup's disk. `holds` lists the ranges above that
 * index that the backup has received.
 */
export interface AppendAckMessage {
  readonly kind: 'appendAck'
  readonly epoch: Epoch
  readonly durableIndex: Index
  readonly nextIndex: Index
  readonly holds: readonly (readonly [from: Index, to: Index])[]
}
/** Primary → backup (C1): the commit index without a record. This message is also the primary's heartbeat. */
export interface CommitMessage {
  readonly kind: 'commit'
  readonly epoch: Epoch
  readonly commitIndex: Index
  /**
   * The primary's nextIndex. A backup whose log is shorter replies with an acknowledgement, which makes the primary
   * retransmit the missing records.
   */
  readonly nextIndex: Index
  /** The log's time and a lower bound of true time when the message was sent. */
  readonly time?: { readonly elapsedMs: Millis; readonly earliestMs: Millis }
}
/**
 * Any member → every member: asks whether the receiver is in this epoch, is unsealed, and knows that the epoch is
 * active. A member without a lease sends pings before it answers a read.
 */
export interface PingMessage {
  readonly kind: 'ping'
  readonly epoch: Epoch
  readonly round: number
}
/** Answer to a ping. */
export interface PongMessage {
  readonly kind: 'pong'
  readonly epoch: Epoch
  readonly round: number
  readonly ok: boolean
}
/** Member → primary (K3): a message of a clerk that is connected to the member. */
export interface ForwardMessage {
  readonly kind: 'forward'
  /** The member's id for the clerk's connection. */
  readonly client: number
  /** The hash of the caller's token, or null if the caller needs none. */
  readonly hash: string | null
  readonly message: RequestsMessage | RegisterMessage | SkipMessage
}
/** Primary → member: the answer to a forwarded message. */
export interface ForwardedReplyMessage {
  readonly kind: 'forwardedReply'
  readonly client: number
  readonly message: RepliesMessage | RegisteredMessage | RefusedMessage
}
/** A data-plane message between the primary and a backup (PROTOCOL 4, 5). */
export type ReplicaToReplicaData =
  AppendMessage | AppendAckMessage | CommitMessage | PingMessage | PongMessage | ForwardMessage | ForwardedReplyMessage
