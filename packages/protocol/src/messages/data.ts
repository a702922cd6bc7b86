// Data-plane messages, which clerks, the primary and backups exchange for operations and reads (PROTOCOL 4–6). They are
// encoded by codec/. A batch travels as a byte range and is decoded once, by the code that processes its operations.
import type { ClerkId, Epoch, Index, Millis, NodeId, RequestId } from '../ids.js'

/** count × (u32 length · operation) inside `buffer` at [start, end). A view of a received frame: valid for one step only. */
export interface Ops {
  readonly buffer: Uint8Array
  readonly start: number
  readonly end: number
}

/** Copies the operations, for a receiver that keeps them beyond the current step. */
export function ownOps({ buffer, start, end }: Ops): Ops {
  return { buffer: buffer.slice(start, end), start: 0, end: end - start }
}

/** Clerk → primary: a run of consecutive requests of one client session. */
export interface RequestsMessage {
  readonly kind: 'requests'
  readonly clerkId: ClerkId
  readonly firstRequestId: RequestId
  /** All requests below are complete at the clerk: their replies may be forgotten. */
  readonly firstIncomplete: RequestId
  readonly count: number
  readonly ops: Ops
  /** Requests after one that the clerk has to repeat are refused with `wait` (rule O3). Since protocol 8. */
  readonly ordered?: true | undefined
}
/** Clerk → primary: requests a clerkId. The same nonce gets the same id. */
export interface RegisterMessage {
  readonly kind: 'register'
  readonly nonce: Uint8Array
}
/**
 * Clerk → primary: the ids in this inclusive range will not be sent again. Executed requests are answered, and the rest
 * become no-ops.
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
   * Refused as `behind` by a replica that has not reached this epoch or nextIndex
   * (read-your-writes).
   */
  readonly minEpoch: Epoch
  readonly minIndex: Index
  /** True: stale answers are allowed, so the replica needs no lease. */
  readonly stale: boolean
  readonly count: number
  readonly ops: Ops
}
/**
 * Clerk → any replica of the epoch: subscribes to the committed changes of `stream` whose topic equals `topic` (if
 * `exact`) or starts with it, in order. A watchId that is already in use restarts that watch.
 */
export interface WatchMessage {
  readonly kind: 'watch'
  /** The clerk's id for the watch on this connection. */
  readonly watchId: number
  readonly stream: number
  readonly exact: boolean
  readonly topic: Uint8Array
  /** First index of interest; 0: from now on. */
  readonly from: Index
  /** Bytes that may be sent before more credit comes. */
  readonly credit: number
}
/** Clerk → replica: cancels a watch. */
export interface UnwatchMessage {
  readonly kind: 'unwatch'
  readonly watchId: number
}
/** Clerk → replica: this many bytes of the watch's changes were consumed. */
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
/** Status of a request in `replies`: a Skip arrived first, so it was not applied and never will be. */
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
   * The replying primary's epoch, and the index below which these requests lie: minEpoch / minIndex
   * of later reads.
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
  | 'window' // beyond firstIncomplete + W
  | 'overloaded' // too much in flight, or a member with free space is about to lead; retry later
  | 'sessionExpired' // unknown clerk
  | 'behind' // this replica has not reached minEpoch / minIndex, or the clerk's own firstIncomplete
  | 'retry' // the epoch or the lease ended while the read waited
  | 'invalid' // the operation or query failed validation; `message` says why
  | 'tooLarge'
  | 'denied' // the token does not allow it; `message` says why. Since protocol 5
  | 'noSpace' // the group lacks free space; `message` says where. Since protocol 6
  | 'unsupported' // as `invalid`, but only until the group runs a newer state machine version. Since protocol 8
  | 'wait' // send it again once all requests below `expected` are answered. Only for ordered requests
/** Replica → clerk: the requests from `firstId` on (count of them) were refused. */
export interface RefusedMessage {
  readonly kind: 'refused'
  readonly of: 'requests' | 'register' | 'skip' | 'reads'
  /** 0 when `of` is register or reads. */
  readonly clerkId: ClerkId
  /** First refused requestId or readId. */
  readonly firstId: number
  /**
   * For denied requests and skips: the whole frame if the token is no longer valid or the session belongs to another
   * token; the session's later requests and skips are then rejected too. 1, with `expected` above 0, if only this
   * operation is not allowed; as with `invalid`, its id needs a skip.
   */
  readonly count: number
  readonly reason: RefusalReason
  /** For outOfOrder, invalid, unsupported, noSpace, wait and one denied operation: the requestId to send next. Otherwise 0. */
  readonly expected: RequestId
  readonly epoch: Epoch
  readonly primary: NodeId | ''
  readonly message: string
}
/** Replica → clerk: answers of some reads of a frame: count × (u32 offset from firstReadId · u32 length · bytes). */
export interface ReadRepliesMessage {
  readonly kind: 'readReplies'
  readonly firstReadId: number
  readonly count: number
  readonly epoch: Epoch
  /** Index below which everything these answers depend on lies. */
  readonly minIndex: Index
  /** For stale reads, the time in ms since this replica last knew that it was up to date. Otherwise 0. */
  readonly ageMs: number
  readonly replies: Ops
}
/**
 * Replica → clerk: changes of a watch, in the layout of changes.ts. All changes below `next` have now been sent, and
 * any changes of entry `next` in this message are its first ones. A message without changes means that the watch has
 * caught up with the commit index.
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
  | 'compacted' // the next change is no longer kept; all changes from `floor` on are
  | 'moved' // this replica has left the group or cannot confirm its membership; resume elsewhere
  | 'overloaded' // too many watches here
  | 'denied' // the token does not, or no longer, allow the watch. Since protocol 5
/** Replica → clerk: this replica has ended the watch. */
export interface WatchEndMessage {
  readonly kind: 'watchEnd'
  readonly watchId: number
  readonly epoch: Epoch
  readonly reason: WatchEndReason
  /** For compacted; otherwise 0. */
  readonly floor: Index
}
/** A data-plane message from a replica to a clerk. */
export type ReplicaToClerk =
  RepliesMessage | RegisteredMessage | RefusedMessage | ReadRepliesMessage | ChangesMessage | WatchEndMessage

/** Primary → backup (R1): one record, and how far the primary has committed. */
export interface AppendMessage {
  readonly kind: 'append'
  readonly epoch: Epoch
  readonly prevIndex: Index // first index of the record
  readonly prevEntryEpoch: Epoch // epoch of entry prevIndex − 1
  readonly commitIndex: Index
  readonly record: Uint8Array
}
/**
 * Backup → primary (R2): everything below durableIndex is on this disk; `holds` are received ranges
 * above it.
 */
export interface AppendAckMessage {
  readonly kind: 'appendAck'
  readonly epoch: Epoch
  readonly durableIndex: Index
  readonly nextIndex: Index
  readonly holds: readonly (readonly [from: Index, to: Index])[]
}
/** Primary → backup (C1): commit alone, and the primary's heartbeat. */
export interface CommitMessage {
  readonly kind: 'commit'
  readonly epoch: Epoch
  readonly commitIndex: Index
  /** The primary's nextIndex: a backup that has less asks for resend by its ack. */
  readonly nextIndex: Index
  /** The log's time and a lower bound of true time when the message was sent. Since protocol 4. */
  readonly time?: { readonly elapsedMs: Millis; readonly earliestMs: Millis }
}
/**
 * Any member → every member: are you unsealed in this epoch, with its activation known? (lease-less
 * read)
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
/** A data-plane message between the primary and a backup (PROTOCOL 4, 5). */
export type ReplicaToReplicaData = AppendMessage | AppendAckMessage | CommitMessage | PingMessage | PongMessage
