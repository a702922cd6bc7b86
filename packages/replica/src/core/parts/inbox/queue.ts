// The queue in which the messages of clients wait (PROTOCOL 5 R9), with its one budget, rule of fairness and refusal.
// Each client session has a lane, and so do the reads of each connection. Among the lanes that wait for the same reason,
// access tokens take turns, and so do the lanes of one token. To the exactly-once rules, a lane is only a slow and lossy
// network.
import { assert } from '@coppice/protocol'
import type {
  ClerkId,
  ClientToReplica,
  ConnectionId,
  Index,
  Millis,
  RefusedMessage,
  RequestsMessage,
} from '@coppice/protocol'
import { INBOX } from '../../tuning.ts'
import { bytesOf, continues, countOf, endOf, firstOf, joined, partOf, retained } from './messages.ts'

/** The reason for which the first message of a lane waits. */
export type Reason =
  /** A write waits for space in the primary's window, and then for a slice (R10). */
  | 'window'
  /** A renewal, a registration or a Skip waits only for a slice, and goes first. */
  | 'urgent'
  /** A write waits until the primary has loaded its values (V3). */
  | 'values'
  /** A read waits for a slice. */
  | 'slice'
  /** A read waits for the next epoch. */
  | 'epoch'
  /** Any message waits until a core has been loaded. */
  | 'core'

interface Item {
  readonly message: ClientToReplica
  readonly arrivedAt: Millis
  /** The memory that the item retains. A part of a message retains the whole buffer. */
  readonly bytes: number
}

export interface Lane {
  readonly connection: ConnectionId
  /** The lane's client session. Other messages share a lane with those that wait for the same reason. */
  readonly key: ClerkId | Reason
  /** The serial number of the caller's token, or 0. */
  readonly token: Index
  reason: Reason
  /** Invariant: not empty. A session's items are in the order of request ids, and do not overlap. */
  items: Item[]
  bytes: number
  requests: number
}

/** The lanes that wait for one reason, and the number of their requests. */
class Turns {
  lanes = 0
  requests = 0
  /** The token and the lane whose turn is next come first. */
  readonly byToken = new Map<Index, Set<Lane>>()

  get next(): Lane {
    return this.byToken.values().next().value!.values().next().value!
  }

  add(lane: Lane): void {
    this.byToken.set(lane.token, (this.byToken.get(lane.token) ?? new Set<Lane>()).add(lane))
    this.lanes++
    this.requests += lane.requests
  }

  delete(lane: Lane): void {
    const lanes = this.byToken.get(lane.token)!
    assert(lanes.delete(lane), 'a lane waits for one reason')
    if (lanes.size === 0) this.byToken.delete(lane.token)
    this.lanes--
    this.requests -= lane.requests
  }

  /** Moves a lane and its token to the back. */
  pass(lane: Lane): void {
    const lanes = this.byToken.get(lane.token)!
    this.byToken.delete(lane.token)
    lanes.delete(lane)
    this.byToken.set(lane.token, lanes.add(lane))
  }
}

type Refused = Pick<RefusedMessage, 'of' | 'clerkId' | 'firstId' | 'count'>

export class Queue {
  /** The memory that the waiting messages retain. It is 0 only if none waits. */
  bytes = 0
  readonly waiting: Readonly<Record<Reason, Turns>> = {
    window: new Turns(),
    urgent: new Turns(),
    values: new Turns(),
    slice: new Turns(),
    epoch: new Turns(),
    core: new Turns(),
  }
  readonly #byConnection = new Map<ConnectionId, Map<Lane['key'], Lane>>()
  readonly #onOverloaded: (connection: ConnectionId, refused: Refused) => void

  constructor(onOverloaded: (connection: ConnectionId, refused: Refused) => void) {
    this.#onOverloaded = onOverloaded
  }

  /**
   * Adds a message. A write replaces whatever waits under the same request ids. A retransmission therefore takes no more
   * space, and a Skip removes requests whose callers have given up.
   */
  put(connection: ConnectionId, token: Index, m: ClientToReplica, reason: Reason, arrivedAt: Millis): Lane {
    const isOfSession = reason !== 'core' && (m.kind === 'requests' || m.kind === 'skip')
    const lane = this.#laneOf(connection, isOfSession ? m.clerkId : reason, token, reason)
    const item = { message: retained(m), arrivedAt, bytes: INBOX.messageBytes + bytesOf(m) }
    const { items } = lane
    // A renewal must not wait for copies of requests whose answers its sender has.
    const from = reason === 'urgent' && m.kind === 'requests' ? m.firstIncomplete : 0
    if (
      isOfSession &&
      items.length > 0 &&
      (endOf(items.at(-1)!.message) > firstOf(m) || firstOf(items[0]!.message) < from)
    ) {
      this.#replace(lane, [...within(items, from, firstOf(m)), item, ...within(items, endOf(m), Infinity)])
    } else {
      items.push(item)
      this.#grow(lane, item.bytes, requestsOf(m))
    }
    return lane
  }

  /** R4: keeps the queue within its budget after `lane` has grown. The token that uses the most memory pays. */
  trim(lane: Lane): void {
    if (lane.items.length > INBOX.maxLaneMessages) this.reject(lane)
    if (this.bytes <= INBOX.maxBytes) return
    for (const each of this.#largestFirst()) if (this.bytes > INBOX.maxBytes) this.reject(each)
  }

  /** Gives a lane its turn: removes up to `most` requests from its front, and returns them as one message. */
  take(lane: Lane, most = Infinity): ClientToReplica {
    this.waiting[lane.reason].pass(lane)
    const { items } = lane
    const parts: ClientToReplica[] = []
    let count = 0
    let bytes = 0
    do {
      const item = items[0]!
      const cut = firstOf(item.message) + most - count
      const isWhole = cut >= endOf(item.message)
      const part = partOf(item.message, 0, cut)
      if (isWhole) items.shift()
      else items[0] = { ...item, message: partOf(item.message, cut, Infinity) }
      this.#grow(lane, isWhole ? -item.bytes : 0, -requestsOf(part))
      parts.push(part)
      count += countOf(part)
      bytes += bytesOf(part)
      // A session's second message would have to wait until its first is applied, and so delay the backups' work.
    } while (
      lane.reason === 'window' &&
      count < most &&
      items.length > 0 &&
      continues(parts.at(-1)!, items[0]!.message, count, bytes)
    )
    if (items.length === 0) this.#remove(lane)
    return parts.length === 1 ? parts[0]! : joined(parts as RequestsMessage[], count, bytes)
  }

  setReason(lane: Lane, reason: Reason): void {
    if (lane.reason === reason) return
    this.waiting[lane.reason].delete(lane)
    this.waiting[(lane.reason = reason)].add(lane)
  }

  /** Rejects a whole lane. A clerk backs off, and then sends everything from its first request on again. */
  reject(lane: Lane): void {
    const { connection, key, items, requests: count } = lane
    this.#remove(lane)
    if (typeof key === 'string') return items.forEach(({ message }) => this.refuse(connection, message))
    this.#onOverloaded(connection, { of: 'requests', clerkId: key, firstId: firstOf(items[0]!.message), count })
  }

  /** The protocol has no refusal for other kinds of messages, whose senders time out. */
  refuse(connection: ConnectionId, m: ClientToReplica): void {
    if (m.kind !== 'requests' && m.kind !== 'skip' && m.kind !== 'register' && m.kind !== 'reads') return
    this.#onOverloaded(connection, {
      of: m.kind,
      clerkId: 'clerkId' in m ? m.clerkId : 0,
      firstId: firstOf(m),
      count: countOf(m),
    })
  }

  clientGone(connection: ConnectionId): void {
    for (const lane of this.#byConnection.get(connection)?.values() ?? []) this.#remove(lane)
  }

  #laneOf(connection: ConnectionId, key: Lane['key'], token: Index, reason: Reason): Lane {
    const lanes = this.#byConnection.get(connection) ?? new Map<Lane['key'], Lane>()
    if (lanes.has(key)) return lanes.get(key)!
    const lane = { connection, key, token, reason, items: [], bytes: 0, requests: 0 }
    this.#byConnection.set(connection, lanes.set(key, lane))
    this.waiting[reason].add(lane)
    return lane
  }

  #remove(lane: Lane): void {
    this.#replace(lane, [])
    this.waiting[lane.reason].delete(lane)
    const lanes = this.#byConnection.get(lane.connection)!
    lanes.delete(lane.key)
    if (lanes.size === 0) this.#byConnection.delete(lane.connection)
    assert(lane.bytes === 0 && lane.requests === 0, 'a lane counts exactly its messages')
  }

  #replace(lane: Lane, items: Item[]): void {
    for (const { bytes, message } of lane.items) this.#grow(lane, -bytes, -requestsOf(message))
    for (const { bytes, message } of (lane.items = items)) this.#grow(lane, bytes, requestsOf(message))
  }

  #grow(lane: Lane, bytes: number, requests: number): void {
    lane.bytes += bytes
    lane.requests += requests
    this.bytes += bytes
    this.waiting[lane.reason].requests += requests
    assert(lane.requests >= 0 && lane.bytes >= 0 && lane.bytes <= this.bytes, 'a lane gives back only what it holds')
  }

  #largestFirst(): Lane[] {
    const lanes = [...this.#byConnection.values()].flatMap((own) => [...own.values()])
    const bytesByToken = new Map<Index, number>()
    for (const { token, bytes } of lanes) bytesByToken.set(token, (bytesByToken.get(token) ?? 0) + bytes)
    return lanes.sort((a, b) => bytesByToken.get(b.token)! - bytesByToken.get(a.token)! || b.bytes - a.bytes)
  }
}

/** The parts of the items whose request ids are in [from, to). */
function within(items: readonly Item[], from: number, to: number): Item[] {
  return items
    .filter(({ message }) => Math.max(from, firstOf(message)) < Math.min(to, endOf(message)))
    .map((item) => ({ ...item, message: partOf(item.message, from, to) }))
}

/** A Skip is no work, however many ids it names. */
function requestsOf(m: ClientToReplica): number {
  return 'ops' in m ? m.count : 0
}
