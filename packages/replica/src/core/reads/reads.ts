// Reads at any replica (PROTOCOL 4). In one step the lease is checked, by a clock read after the
// request arrived, and the answer is taken from the local state. The reply leaves once everything
// it depends on is committed in the same epoch. Without a lease, a ping round or an entry of the
// log gives the right to answer.
import {
  MAX_MESSAGE_BYTES,
  MAX_PAGE_BYTES,
  MAX_WAITING_READ_BYTES,
  MAX_WAITING_READS,
  MAX_RECORD_BYTES,
  Writer,
  ownOps,
  readU32,
  writeU32,
} from '@coppice/protocol'
import type { ConnectionId, Epoch, Index, Millis, ReadsMessage, RefusalReason } from '@coppice/protocol'
import { refusalOf } from '../access/permit.js'
import type { Refusal } from '../access/permit.js'
import type { Lease } from '../lease.js'
import { EarlyReads } from './early-reads.js'
import { Ping } from './ping.js'
import type { PingOutcome } from './ping.js'
import type { Primary } from '../writes/primary.js'
import { refusedMessage } from '../writes/replies.js'
import type { Shared } from '../shared.js'
import type { LogPosition } from '../state/state-machine.js'

/**
 * A tick comes a little later than what it ends, and later still to backups, ms. After this it is
 * missed.
 */
const OVERDUE_MS = 100

/** Answers of some reads of one frame. */
interface Answers {
  readonly connection: ConnectionId
  readonly firstReadId: number
  readonly count: number
  readonly epoch: Epoch
  readonly minIndex: Index
  readonly ageMs: Millis
  /** When the frame came. */
  readonly askedAt: Millis
  readonly answers: Uint8Array
}
/** Answers that wait for their commit. */
interface Waiting extends Answers {
  readonly dep: Index
  readonly deadline: Millis
  /** Offsets of the answers, for a refusal. */
  readonly offsets: readonly number[]
}

export class Reads {
  readonly #s: Shared
  readonly #lease: Lease
  readonly #primary: Primary
  readonly ping: Ping
  readonly #early: EarlyReads
  /** Looked at only by queries that ask for it. */
  readonly #position: LogPosition
  readonly #ready = new Writer(64 * 1024)
  readonly #later = new Writer(4 * 1024)
  #waiting: Waiting[] = []
  #waitingReads = 0
  #waitingBytes = 0
  /** When this replica last knew itself current: the age of stale answers. */
  #currentAt: Millis = -Infinity

  constructor(shared: Shared, lease: Lease, primary: Primary) {
    this.#s = shared
    this.#lease = lease
    this.#primary = primary
    this.ping = new Ping(shared)
    this.#early = new EarlyReads(shared, lease)
    this.#position = {
      get nextIndex() {
        return shared.log.nextIndex
      },
      get elapsedMs() {
        return shared.sureElapsedMs
      },
    }
  }

  onReads(connection: ConnectionId, m: ReadsMessage): void {
    this.#ask(connection, m, this.#s.now, true)
  }

  #ask(connection: ConnectionId, m: ReadsMessage, askedAt: Millis, mayWait: boolean): void {
    const s = this.#s
    // Read-your-writes, even where A1 fails: the clerk has seen more than this replica holds.
    if (m.minEpoch > s.meta.epoch || m.minIndex > s.log.nextIndex) return this.#refuse(connection, m, 'behind')
    if (s.reloading) return this.#refuse(connection, m, 'retry')
    // A learner between two states: members have one.
    if (s.stateless || s.isDiverged) return this.#refuse(connection, m, 'moved')
    const leased = this.#lease.valid(s.now) // (a) a clock read after the request arrived
    if (leased) this.#currentAt = s.now
    // PROTOCOL 10: with a token it is asked as any other read, for the token may be revoked elsewhere.
    if (m.stale && !s.access.asks(connection)) return this.#answer(connection, m, leased ? 0 : s.now - this.#currentAt)
    if (leased) return this.#answer(connection, m, 0, 0, askedAt)
    if (mayWait && this.#early.wait) return this.#waitForEpoch(connection, m, askedAt)
    // Sealed without a lease: the epoch ends, and only the next can show who is current.
    if (s.activated && s.sealed) return this.#refuse(connection, m, 'retry')
    if (!s.activated || !this.#stillChosen()) return this.#refuse(connection, m, 'moved')
    const own = this.#keep(connection, m)
    if (own !== undefined) this.ping.join((outcome) => this.#onRound(outcome, connection, own, askedAt))
  }

  /** After each step: what came between two epochs is asked anew once the next one runs. */
  settle(): void {
    for (const read of this.#early.take()) {
      this.#drop(read.message)
      this.#ask(read.connection, read.message, read.askedAt, false)
    }
  }

  #waitForEpoch(connection: ConnectionId, m: ReadsMessage, askedAt: Millis): void {
    const message = this.#keep(connection, m)
    if (message !== undefined) this.#early.add({ connection, message, askedAt })
  }

  /** The same with bytes of its own, for frames do not outlive their step; undefined: there is no room, and it was refused. */
  #keep(connection: ConnectionId, m: ReadsMessage): ReadsMessage | undefined {
    if (this.#full(m.count)) {
      this.#refuse(connection, m, 'overloaded')
      return undefined
    }
    const ops = ownOps(m.ops)
    this.#waitingReads += m.count
    this.#waitingBytes += ops.end
    return { ...m, ops }
  }

  #drop({ count, ops }: ReadsMessage): void {
    this.#waitingReads -= count
    this.#waitingBytes -= ops.end
  }

  /** The commit index rose: what waited for it leaves. */
  release(): void {
    if (this.#waiting.length === 0) return
    const { commitIndex } = this.#s
    const waiting = this.#waiting
    let kept = 0
    for (const w of waiting) {
      if (commitIndex < w.dep) waiting[kept++] = w
      else {
        this.#forget(w)
        this.#send(w) // (c) commitIndex ≥ dep
      }
    }
    waiting.length = kept
  }

  /** The replica was sealed or its epoch changed: what waits may never be committed here. */
  endEpoch(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const w of waiting) this.#giveUp(w)
    this.ping.abort()
  }

  /** Tokens have changed, or who shows them: what waits is asked again where that matters. */
  recheck(): void {
    const { access } = this.#s
    this.#waiting = this.#waiting.filter((w) => {
      const isServed = access.permitOf(w.connection).refusal === undefined
      if (!isServed) this.#giveUp(w)
      return isServed
    })
  }

  clientGone(connection: ConnectionId): void {
    for (const { message } of this.#early.clientGone(connection)) this.#drop(message)
    const gone = this.#waiting.filter((w) => w.connection === connection)
    if (gone.length === 0) return
    this.#waiting = this.#waiting.filter((w) => w.connection !== connection)
    for (const w of gone) this.#forget(w)
  }

  get wakeAt(): Millis {
    return Math.min(this.ping.wakeAt, this.#early.wakeAt, this.#waiting[0]?.deadline ?? Infinity)
  }

  tick(): void {
    this.ping.tick()
    const { now } = this.#s
    if (this.#waiting.length === 0 || this.#waiting[0]!.deadline > now) return
    const late = this.#waiting.filter((w) => w.deadline <= now)
    this.#waiting = this.#waiting.filter((w) => w.deadline > now)
    for (const w of late) this.#giveUp(w)
  }

  /**
   * A ping round ended. Its reads are answered from the state of this moment, which is after their
   * arrival.
   */
  #onRound(outcome: PingOutcome, connection: ConnectionId, message: ReadsMessage, askedAt: Millis): void {
    const s = this.#s
    this.#drop(message)
    if (outcome === 'confirmed') {
      this.#currentAt = s.now
      return this.#answer(connection, message, 0, 0, askedAt)
    }
    // Sealed here or elsewhere: the epoch ends.
    if (outcome === 'refused' || !s.running) return this.#refuse(connection, message, 'retry')
    // Somebody asks only whether reads are served: that is worth no entry of the log.
    if (message.count === 0) return this.#refuse(connection, message, 'retry')
    // The read as an operation: a barrier that commits proves that this epoch still ran when it was
    // appended.
    const barrier = this.#primary.barrier()
    if (barrier !== undefined) return this.#answer(connection, message, 0, barrier + 1, askedAt)
    // Only the primary can do that.
    this.#refuse(connection, message, 'moved')
  }

  /**
   * (b): answers from the local state, each with dep = 1 + version; what is committed leaves now,
   * the rest when it is.
   */
  #answer(connection: ConnectionId, m: ReadsMessage, ageMs: Millis, proof: Index = 0, askedAt = this.#s.now): void {
    const s = this.#s
    const { epoch } = s.meta
    const { firstReadId } = m
    const permit = s.access.permitOf(connection)
    const atLeast = Math.max(proof, permit.dep)
    if (permit.refusal !== undefined) return this.#deny(connection, m, permit.refusal, atLeast)
    const { allowed } = permit
    const ready = this.#ready
    const later = this.#later
    ready.reset()
    later.reset()
    const { queries } = s.counts
    let offsets: number[] = []
    let readyCount = 0
    let readyDep = 0
    let laterDep = 0
    let bytes = 0
    const sendReady = (): void => {
      const answers = taken(ready)
      // What they show holds at the commit index, too: a watch goes on from there without a gap.
      const minIndex = Math.max(readyDep, s.commitIndex)
      this.#send({ connection, firstReadId, count: readyCount, epoch, minIndex, ageMs, askedAt, answers })
      ready.reset()
      readyCount = readyDep = 0
    }
    const keepLater = (): void => {
      const some = { connection, firstReadId, count: offsets.length, epoch, minIndex: laterDep, offsets }
      this.#wait({ ...some, ageMs, askedAt, answers: taken(later), dep: laterDep, deadline: s.now + s.params.failMs })
      later.reset()
      offsets = []
      laterDep = 0
    }
    const { machine } = s
    const overdueAt = m.stale ? undefined : s.overdueAt(OVERDUE_MS)
    let at = m.ops.start
    s.supervision?.expectQueries(m.ops)
    for (let i = 0; i < m.count; i++) {
      // One frame of small queries may ask for more than memory holds; what is refused comes again.
      if (bytes > MAX_MESSAGE_BYTES) {
        s.reply(connection, refusedMessage(s, 'reads', 0, firstReadId + i, m.count - i, 'overloaded'))
        break
      }
      const start = at + 4
      at = start + readU32(m.ops.buffer, at)
      const problem = s.rules.validateQuery(m.ops.buffer, start, at)
      if (problem !== undefined) {
        this.#refuseOne(connection, m, i, 'invalid', problem)
        continue
      }
      const denied = allowed && refusalOf(s.rules, 'query', m.ops.buffer, start, at, allowed)
      if (denied !== undefined) {
        this.#refuseOne(connection, m, i, 'denied', denied.message)
        continue
      }
      // Nobody leads who could end it: what is over is not shown, and only the log can say that it
      // is gone.
      if (overdueAt !== undefined && machine.isOver?.(m.ops.buffer, start, at, overdueAt) === true) {
        this.#refuseSome(connection, firstReadId, [i], 'retry')
        continue
      }
      if (at > start) queries[m.ops.buffer[start]!]!++
      const head = ready.grow(8)
      const version = machine.read(m.ops.buffer, start, at, ready, this.#position)
      writeU32(ready.buffer, head, i)
      writeU32(ready.buffer, head + 4, ready.length - head - 8)
      bytes += ready.length - head
      const dep = Math.max(1 + version, atLeast) // dep = 1 + version: the entry itself must be committed
      if (s.commitIndex >= dep) {
        readyCount++
        if (dep > readyDep) readyDep = dep
        // A message stays far below what a connection takes.
        if (ready.length > MAX_PAGE_BYTES) sendReady()
      } else {
        later.rawRange(ready.buffer, head, ready.length)
        ready.length = head
        offsets.push(i)
        if (dep > laterDep) laterDep = dep
        if (later.length > MAX_PAGE_BYTES) keepLater()
      }
    }
    s.supervision?.expectQueries(undefined)
    // Whoever asks for nothing hears that reads are served.
    if (readyCount > 0 || m.count === 0) sendReady()
    if (offsets.length > 0) keepLater()
  }

  /** What waits must be able to be committed here: a sealed log is frozen. */
  #wait(w: Waiting): void {
    if (this.#s.sealed) return this.#refuseSome(w.connection, w.firstReadId, w.offsets, 'retry')
    if (this.#full(w.count)) return this.#refuseSome(w.connection, w.firstReadId, w.offsets, 'overloaded')
    this.#waitingReads += w.count
    this.#waitingBytes += w.answers.length
    this.#waiting.push(w)
  }

  #send(a: Answers): void {
    const { connection, firstReadId, count, epoch, minIndex, ageMs, askedAt, answers } = a
    const { counts, now } = this.#s
    counts.ended('read', 'ok', count)
    counts.reads.add(now - askedAt, count)
    const replies = { buffer: answers, start: 0, end: answers.length }
    this.#s.reply(connection, { kind: 'readReplies', firstReadId, count, epoch, minIndex, ageMs, replies })
  }

  #giveUp(w: Waiting): void {
    this.#forget(w)
    this.#refuseSome(w.connection, w.firstReadId, w.offsets, 'retry')
  }

  #forget(w: Waiting): void {
    this.#waitingReads -= w.count
    this.#waitingBytes -= w.answers.length
  }

  #full(more: number): boolean {
    return this.#waitingReads + more > MAX_WAITING_READS || this.#waitingBytes > MAX_WAITING_READ_BYTES
  }

  /** Whether the newest configuration heard of still has the own epoch. */
  #stillChosen(): boolean {
    return (this.#s.configuration?.epoch ?? 0) <= this.#s.meta.epoch
  }

  #refuse(connection: ConnectionId, m: ReadsMessage, reason: RefusalReason): void {
    this.#s.reply(connection, refusedMessage(this.#s, 'reads', 0, m.firstReadId, m.count, reason))
  }

  #refuseOne(
    connection: ConnectionId,
    m: ReadsMessage,
    offset: number,
    reason: 'invalid' | 'denied',
    problem: string,
  ): void {
    this.#s.reply(connection, refusedMessage(this.#s, 'reads', 0, m.firstReadId + offset, 1, reason, problem))
  }

  /** What is not committed may be undone: then the question comes again. */
  #deny(connection: ConnectionId, m: ReadsMessage, refusal: Refusal, dep: Index): void {
    const s = this.#s
    if (dep > s.commitIndex) return this.#refuse(connection, m, 'retry')
    s.reply(connection, refusedMessage(s, 'reads', 0, m.firstReadId, m.count, 'denied', refusal.message))
  }

  /** Refuses the reads at `offsets`, neighbours in one message. */
  #refuseSome(connection: ConnectionId, firstReadId: number, offsets: readonly number[], reason: RefusalReason): void {
    for (let i = 0; i < offsets.length;) {
      let n = 1
      while (i + n < offsets.length && offsets[i + n] === offsets[i]! + n) n++
      this.#s.reply(connection, refusedMessage(this.#s, 'reads', 0, firstReadId + offsets[i]!, n, reason))
      i += n
    }
  }
}

/**
 * What was written; large answers are given away with their buffer, for a copy of them would hold
 * up everything else.
 */
function taken(w: Writer): Uint8Array {
  return w.length > MAX_RECORD_BYTES ? w.giveAway(4 * 1024) : w.take()
}
