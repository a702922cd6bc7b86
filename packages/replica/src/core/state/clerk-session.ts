// The replicated state of one clerk (PROTOCOL 6): which of its requests were executed, and the replies that it may
// still ask for.
import { CLERK_WINDOW, NONCE_BYTES, REPLY_SKIPPED } from '@coppice/protocol'
import type { ClerkId, ConnectionId, Index, Millis, RequestId, Reader, Writer } from '@coppice/protocol'

/**
 * The stored replies to consecutive requests of one clerk, encoded as count × (u8 status · u32 length · bytes). A
 * segment is immutable.
 */
export interface Segment {
  readonly first: RequestId
  readonly count: number
  /** Index of the first request's entry. */
  readonly index: Index
  /** 1 if each request has its own entry, and 0 if one Skip entry decided them all. */
  readonly step: 0 | 1
  readonly bytes: Uint8Array
}

/**
 * Divides a clerk's consecutive requests [first, first + count) into ranges that are handled differently. The division
 * is the same when the primary admits the requests and when a replica applies them.
 */
export interface Split {
  /** The reason why none of the requests can be accepted, or '' if there is no such reason. */
  problem: '' | 'behind' | 'outOfOrder'
  /** [first, staleTo): the clerk itself has declared these requests complete. */
  staleTo: RequestId
  /** [staleTo, knownTo): these requests were decided earlier, and get their stored replies. */
  knownTo: RequestId
  /**
   * [knownTo, newTo): these requests are new and will be executed. The requests from `newTo` on exceed the clerk's
   * limit of outstanding requests.
   */
  newTo: RequestId
}

const NO_CONNECTION: ConnectionId = -1

export class ClerkSession {
  readonly clerkId: ClerkId
  /** The nonce with which the clerk registered, as a Latin-1 string. */
  readonly nonce: string
  /** Every request up to and including this id was executed or skipped. */
  maxApplied: RequestId = 0
  /** Replies below this id have been discarded. It is at most maxApplied + 1. */
  firstIncomplete: RequestId = 1
  /** The log time of the clerk's newest entry. */
  lastSeenMs: Millis
  segments: Segment[] = []
  /** The number of the last table capture (a copy for a snapshot) that has saved this session. */
  capturedIn = 0
  /**
   * The serial number of the token that owns this clerk, or 0 if there is none. In snapshots, this field is stored with
   * the tokens, not with the session.
   */
  token: Index = 0
  /** The clerk's most recent connection to this server. Not part of the state. */
  connection: ConnectionId = NO_CONNECTION
  /**
   * The primary admits no more ordered requests from this clerk until the clerk has received the reply to the request
   * with this id (rule O3). Not part of the replicated state.
   */
  barrier: RequestId = 0
  /** The newest request that was refused as unsupported, and why. Not part of the state. */
  unsupported: { readonly id: RequestId; readonly problem: string } | undefined = undefined

  constructor(clerkId: ClerkId, nonce: string, lastSeenMs: Millis) {
    this.clerkId = clerkId
    this.nonce = nonce
    this.lastSeenMs = lastSeenMs
  }

  /**
   * Divides consecutive requests into stale, duplicate, new and excess ranges (PROTOCOL 6), and writes the result to
   * `out`. The session is not changed.
   */
  split(first: RequestId, count: number, firstIncomplete: RequestId, out: Split): void {
    const end = first + count
    const next = this.maxApplied + 1
    const low = Math.max(this.firstIncomplete, firstIncomplete)
    out.staleTo = out.knownTo = out.newTo = first
    // The clerk has replies to requests that are unknown here: this replica is behind.
    out.problem = firstIncomplete > next ? 'behind' : first > next ? 'outOfOrder' : ''
    if (out.problem !== '') return
    out.staleTo = clamp(low, first, end) // requestId < firstIncomplete: stale
    out.knownTo = clamp(next, out.staleTo, end) // de-duplication: requestId ≤ maxApplied is never executed again
    out.newTo = clamp(low + CLERK_WINDOW, out.knownTo, end) // requestId ≥ firstIncomplete + W: refused
  }

  /**
   * Discards the stored replies to requests below `firstIncomplete`. Replies are stored in segments, and only whole
   * segments are discarded.
   */
  forgetBelow(firstIncomplete: RequestId): void {
    if (firstIncomplete <= this.firstIncomplete) return
    this.firstIncomplete = firstIncomplete
    let n = 0
    while (n < this.segments.length && this.segments[n]!.first + this.segments[n]!.count <= firstIncomplete) n++
    if (n > 0) this.segments.splice(0, n)
  }

  add(segment: Segment): void {
    this.segments.push(segment)
    this.maxApplied = Math.max(this.maxApplied, segment.first + segment.count - 1)
  }

  write(w: Writer, nonceBytes: Uint8Array): void {
    w.u53(this.clerkId)
    w.raw(nonceBytes)
    w.u53(this.maxApplied)
    w.u53(this.firstIncomplete)
    w.u53(this.lastSeenMs)
    w.u32(this.segments.length)
    for (const s of this.segments) {
      w.u53(s.first)
      w.u32(s.count)
      w.u53(s.index)
      w.u8(s.step)
      w.bytes(s.bytes)
    }
  }

  static read(r: Reader, latin1: (b: Uint8Array, start: number, end: number) => string): ClerkSession {
    const clerkId = r.u53()
    const at = r.skip(NONCE_BYTES)
    const session = new ClerkSession(clerkId, latin1(r.buffer, at, at + NONCE_BYTES), 0)
    session.maxApplied = r.u53()
    session.firstIncomplete = r.u53()
    session.lastSeenMs = r.u53()
    const n = r.u32()
    for (let i = 0; i < n; i++) {
      const first = r.u53()
      const count = r.u32()
      const index = r.u53()
      const step = r.u8() === 0 ? 0 : 1
      session.segments.push({ first, count, index, step, bytes: r.bytes().slice() })
    }
    return session
  }
}

function clamp(value: number, low: number, high: number): number {
  return value < low ? low : value > high ? high : value
}

/** Returns the stored replies for requests that were skipped before they could be executed. */
export function skippedReplies(count: number): Uint8Array {
  const bytes = new Uint8Array(count * 5)
  for (let i = 0; i < count; i++) bytes[i * 5] = REPLY_SKIPPED
  return bytes
}
