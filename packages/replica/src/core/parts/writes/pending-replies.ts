// Replies that wait for their entries to be committed (R3, PROTOCOL 6). The replies are kept across an epoch change
// that keeps the log, because their entries are then committed in the new epoch.
import type { ClerkId, ConnectionId, Index, ReplicaToClient } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import type { Segment } from '../../state/clerk-session.ts'
import { storedReplies } from './replies.ts'

type Needs = Pick<Services, 'counts' | 'due' | 'options' | 'role' | 'step'>

interface Pending {
  /** The index of the entry that the reply depends on. */
  readonly index: Index
  readonly connection: ConnectionId
  readonly message: ReplicaToClient
}

export class PendingReplies implements Task {
  readonly isActive = true
  readonly #s: Needs
  /** The replies to new entries, by ascending index. */
  #queue: Pending[] = []
  #head = 0
  /** Replies to retried requests whose original entries are not committed yet. */
  #duplicates: Pending[] = []

  constructor(s: Needs) {
    this.#s = s
  }

  /**
   * Queues a reply, to be sent once the entry at `index` is committed. `index` must not be lower than the index of any
   * reply that was queued before.
   */
  add(index: Index, connection: ConnectionId, message: ReplicaToClient): void {
    // An entry that is applied in slices may have been committed before its reply exists.
    if (index < this.#s.role.commitIndex && this.#queue.length === 0) this.#answer(connection, message)
    else this.#queue.push({ index, connection, message })
  }

  /** Queues the replies to requests that have just been executed. `bytes` holds all the replies. */
  addReplies(connection: ConnectionId, clerkId: ClerkId, segment: Segment, bytes: Uint8Array): void {
    for (const { lastIndex, message } of storedReplies(this.#s, clerkId, segment, bytes))
      this.add(lastIndex, connection, message)
  }

  /** Like `addReplies`, for retried requests. The index `proof` must be committed too. */
  addLateReplies(connection: ConnectionId, proof: Index, clerkId: ClerkId, segment: Segment): void {
    for (const { lastIndex, message } of storedReplies(this.#s, clerkId, segment, segment.bytes))
      this.addDuplicate(Math.max(lastIndex, proof), connection, message)
  }

  /** Sends the reply to a retried request once the original request's entry, at `index`, is committed. */
  addDuplicate(index: Index, connection: ConnectionId, message: ReplicaToClient): void {
    const committed = index < this.#s.role.commitIndex // a duplicate is answered only when its original is committed
    if (committed) this.#answer(connection, message)
    else this.#duplicates.push({ index, connection, message })
  }

  /** Called when the commit index has advanced. */
  onCommitted(): void {
    const s = this.#s
    const queue = this.#queue
    while (this.#head < queue.length) {
      const p = queue[this.#head]!
      if (p.index >= s.role.commitIndex) break // R3: the reply is sent only when its index < commitIndex.
      this.#head++
      this.#answer(p.connection, p.message)
    }
    if (this.#head === queue.length) {
      this.#queue = []
      this.#head = 0
    } else if (this.#head > 1024 && this.#head * 2 > queue.length) {
      this.#queue = queue.slice(this.#head)
      this.#head = 0
    }
    if (this.#duplicates.length > 0) this.#releaseDuplicates()
  }

  #answer(connection: ConnectionId, message: ReplicaToClient): void {
    this.#s.counts.answered(message)
    this.#s.step.reply(connection, message)
  }

  #releaseDuplicates(): void {
    const waiting = this.#duplicates
    this.#duplicates = []
    for (const d of waiting) this.addDuplicate(d.index, d.connection, d.message)
  }

  /** The connections that wait for a reply. */
  connections(): Set<ConnectionId> {
    this.#s.due.settle()
    const all = new Set<ConnectionId>()
    for (let i = this.#head; i < this.#queue.length; i++) all.add(this.#queue[i]!.connection)
    for (const d of this.#duplicates) all.add(d.connection)
    return all
  }

  clientGone(connection: ConnectionId): void {
    this.#s.due.advance()
    this.#queue = this.#queue.slice(this.#head).filter((p) => p.connection !== connection)
    this.#head = 0
    this.#duplicates = this.#duplicates.filter((d) => d.connection !== connection)
  }

  clear(): void {
    this.#queue = []
    this.#head = 0
    this.#duplicates = []
  }
}
