// Sends the answers and refusals of reads (PROTOCOL 4 (c)). An answer is held until all entries that it depends on are
// committed in the same epoch. The reads that wait are limited in number and size.
import { MAX_WAITING_READ_BYTES, MAX_WAITING_READS, ownOps } from '@coppice/protocol'
import type { ConnectionId, Epoch, Index, Millis, ReadsMessage, RefusalReason } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import type { Refusal } from '../../state/tokens/permit.ts'
import { refusedMessage } from '../writes/replies.ts'

export type ReplyNeeds = Pick<Services, 'access' | 'counts' | 'options' | 'role' | 'scheduler' | 'step'>

/** The answers to some of the reads in one client message. */
interface Answers {
  readonly connection: ConnectionId
  readonly firstReadId: number
  readonly count: number
  readonly epoch: Epoch
  readonly minIndex: Index
  readonly ageMs: Millis
  /** The arrival time of the client's message. */
  readonly askedAt: Millis
  readonly answers: Uint8Array
}
/** Answers that are held back until the log entries that they depend on are committed. */
export interface Waiting extends Answers {
  readonly dep: Index
  readonly deadline: Millis
  /**
   * The position of each answered read in the client's message, which is needed if the reads must be rejected after
   * all.
   */
  readonly offsets: readonly number[]
}

export class ReadReplies implements Task {
  /** The last time at which an answer began to wait for a commit. */
  waitedAt: Millis = -Infinity
  readonly #s: ReplyNeeds
  #waiting: Waiting[] = []
  #waitingReads = 0
  #waitingBytes = 0

  constructor(s: ReplyNeeds) {
    this.#s = s
  }

  /**
   * Returns a copy of the message for reads that must wait, because the receive buffer is valid for only one step. If
   * too many reads are waiting already, rejects these reads and returns undefined.
   */
  keep(connection: ConnectionId, m: ReadsMessage): ReadsMessage | undefined {
    if (this.#full(m.count)) {
      this.refuse(connection, m, 'overloaded')
      return undefined
    }
    const ops = ownOps(m.ops)
    this.#waitingReads += m.count
    this.#waitingBytes += ops.end
    return { ...m, ops }
  }

  drop({ count, ops }: ReadsMessage): void {
    this.#waitingReads -= count
    this.#waitingBytes -= ops.end
  }

  /** The commit index has advanced, so the answers that waited for it are sent. */
  onCommitted(): void {
    if (this.#waiting.length === 0) return
    const { commitIndex } = this.#s.role
    const waiting = this.#waiting
    let kept = 0
    for (const w of waiting) {
      if (commitIndex < w.dep) waiting[kept++] = w
      else {
        this.#forget(w)
        this.send(w) // (c) commitIndex ≥ dep
      }
    }
    waiting.length = kept
  }

  /**
   * Called when the replica is sealed or its epoch changes. Tells the clients of all waiting reads to retry, because
   * the entries that those reads wait for may never be committed here.
   */
  endEpoch(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const w of waiting) this.#giveUp(w)
  }

  /** Tokens or the callers' identities have changed. Waiting reads that are no longer authorized must be retried. */
  recheck(): void {
    const { access } = this.#s
    this.#waiting = this.#waiting.filter((w) => {
      const isServed = access.permitOf(w.connection).refusal === undefined
      if (!isServed) this.#giveUp(w)
      return isServed
    })
  }

  clientGone(connection: ConnectionId): void {
    const gone = this.#waiting.filter((w) => w.connection === connection)
    if (gone.length === 0) return
    this.#waiting = this.#waiting.filter((w) => w.connection !== connection)
    for (const w of gone) this.#forget(w)
  }

  get isActive(): boolean {
    return this.#waiting.length > 0
  }

  get wakeAt(): Millis {
    return this.#waiting[0]?.deadline ?? Infinity
  }

  tick(): void {
    const { now } = this.#s.step
    if (this.#waiting.length === 0 || this.#waiting[0]!.deadline > now) return
    const late = this.#waiting.filter((w) => w.deadline <= now)
    this.#waiting = this.#waiting.filter((w) => w.deadline > now)
    for (const w of late) this.#giveUp(w)
  }

  /**
   * Holds answers until the entries that they depend on are committed. A sealed replica commits nothing more, so it
   * tells the client to retry instead.
   */
  wait(w: Waiting): void {
    if (this.#s.role.sealed && !this.#s.role.isStandby)
      return this.refuseSome(w.connection, w.firstReadId, w.offsets, 'retry')
    if (this.#full(w.count)) return this.refuseSome(w.connection, w.firstReadId, w.offsets, 'overloaded')
    this.#waitingReads += w.count
    this.#waitingBytes += w.answers.length
    this.#waiting.push(w)
    this.waitedAt = this.#s.step.now
    this.#s.scheduler.activate(this)
  }

  send(a: Answers): void {
    const { connection, firstReadId, count, epoch, minIndex, ageMs, askedAt, answers } = a
    const { counts } = this.#s
    const { now } = this.#s.step
    counts.ended('read', 'ok', count)
    counts.reads.add(now - askedAt, count)
    const replies = { buffer: answers, start: 0, end: answers.length }
    this.#s.step.reply(connection, { kind: 'readReplies', firstReadId, count, epoch, minIndex, ageMs, replies })
  }

  #giveUp(w: Waiting): void {
    this.#forget(w)
    this.refuseSome(w.connection, w.firstReadId, w.offsets, 'retry')
  }

  #forget(w: Waiting): void {
    this.#waitingReads -= w.count
    this.#waitingBytes -= w.answers.length
  }

  #full(more: number): boolean {
    return this.#waitingReads + more > MAX_WAITING_READS || this.#waitingBytes > MAX_WAITING_READ_BYTES
  }

  refuse(connection: ConnectionId, m: ReadsMessage, reason: RefusalReason): void {
    this.#s.step.reply(connection, refusedMessage(this.#s, 'reads', 0, m.firstReadId, m.count, reason))
  }

  refuseOne(
    connection: ConnectionId,
    m: ReadsMessage,
    offset: number,
    reason: 'invalid' | 'denied',
    problem: string,
  ): void {
    this.#s.step.reply(connection, refusedMessage(this.#s, 'reads', 0, m.firstReadId + offset, 1, reason, problem))
  }

  /** A denial that depends on an uncommitted entry may be undone, so the client is told to retry instead. */
  deny(connection: ConnectionId, m: ReadsMessage, refusal: Refusal, dep: Index): void {
    const s = this.#s
    if (dep > s.role.commitIndex) return this.refuse(connection, m, 'retry')
    s.step.reply(connection, refusedMessage(s, 'reads', 0, m.firstReadId, m.count, 'denied', refusal.message))
  }

  /** Rejects the reads at `offsets`, with one message for each range of adjacent offsets. */
  refuseSome(connection: ConnectionId, firstReadId: number, offsets: readonly number[], reason: RefusalReason): void {
    for (let i = 0; i < offsets.length;) {
      let n = 1
      while (i + n < offsets.length && offsets[i + n] === offsets[i]! + n) n++
      this.#s.step.reply(connection, refusedMessage(this.#s, 'reads', 0, firstReadId + offsets[i]!, n, reason))
      i += n
    }
  }
}
