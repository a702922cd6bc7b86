// Serves reads at any replica (PROTOCOL 4). In a single step, the lease is checked against a clock reading taken after
// the request arrived, and the answer is read from the local state. The reply is sent once all entries that it depends
// on are committed in the same epoch. A replica without a lease first proves that its epoch is current, with a ping
// round or a log entry.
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
import { refusalOf } from '../../state/tokens/permit.js'
import type { Permit, Refusal } from '../../state/tokens/permit.js'
import type { Reason } from '../inbox/queue.js'
import type { Job } from '../../state/slicing.js'
import type { StateMachine } from '../../state/state-machine.js'
import type { Lease } from '../lease.js'
import { EpochGap } from './epoch-gap.js'
import { Ping } from './ping.js'
import type { PingOutcome } from './ping.js'
import type { Proposer } from '../writes/proposer.js'
import { refusedMessage } from '../writes/replies.js'
import type { Task } from '../../services/scheduler.js'
import type { Services } from '../../services/services.js'
import type { LogPosition } from '../../state/state-machine.js'
import type { HeldValues } from '../../journal/values/job-values.js'
import type { NamedGap, NamedValue } from '../../journal/values/ports.js'
import { DamagedValueError, lostValueRefusal, ValueNotLoaded } from '../../journal/values/value-errors.js'
import { bufferFor, namedGapAt } from '../../journal/values/value-loader.js'
import { READS, VALUES } from '../../tuning.js'

type Needs = Pick<
  Services,
  | 'access'
  | 'bytes'
  | 'counts'
  | 'due'
  | 'log'
  | 'options'
  | 'random'
  | 'recovered'
  | 'role'
  | 'rules'
  | 'scheduler'
  | 'state'
  | 'step'
  | 'supervision'
  | 'time'
>

/** The rest of a message whose first reads have been answered in earlier slices. */
interface RemainingReads extends ReadsMessage {
  readonly answeredBytes?: number
  /** The values that earlier attempts of the message's only query have asked for. */
  readonly held?: HeldValues
}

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
interface Waiting extends Answers {
  readonly dep: Index
  readonly deadline: Millis
  /**
   * The position of each answered read in the client's message, which is needed if the reads must be rejected after
   * all.
   */
  readonly offsets: readonly number[]
}

/** Puts reads into the inbox, which passes them to `onReads` again later. */
type Hold = (connection: ConnectionId, m: ReadsMessage, reason: Reason, askedAt: Millis) => void

export class Reads implements Task {
  readonly #s: Needs
  readonly #lease: Lease
  readonly #proposer: Pick<Proposer, 'barrier'>
  readonly #hold: Hold
  readonly ping: Ping
  readonly gap: EpochGap
  /** The last time at which an answer began to wait for a commit. */
  waitedAt: Millis = -Infinity
  /** The log position is computed only for queries that use it. */
  readonly #position: LogPosition
  readonly #ready = new Writer(64 * 1024)
  readonly #later = new Writer(4 * 1024)
  #waiting: Waiting[] = []
  #waitingReads = 0
  #waitingBytes = 0
  /** The size of the answers that wait for values. They have their own limit, so that scans displace no other read. */
  #coldBytes = 0
  /**
   * The last time at which this replica knew that its state was up to date. The age that is reported for a stale read
   * is measured from this time.
   */
  #currentAt: Millis = -Infinity

  constructor(s: Needs, lease: Lease, proposer: Proposer, hold: Hold) {
    this.#s = s
    this.#lease = lease
    this.#proposer = proposer
    this.#hold = hold
    this.ping = new Ping(s)
    this.gap = new EpochGap(s, lease)
    this.#position = {
      get nextIndex() {
        return s.log.nextIndex
      },
      get elapsedMs() {
        return s.time.sureElapsedMs
      },
    }
  }

  /** `mayWait` is false for reads that have already waited for the next epoch. */
  onReads(connection: ConnectionId, m: ReadsMessage, askedAt: Millis, mayWait: boolean): void {
    const s = this.#s
    // The clerk has seen entries that this replica does not have. Refusing the read preserves read-your-writes even if
    // the clock assumption A1 is violated.
    if (m.minEpoch > s.role.meta.epoch || m.minIndex > s.log.nextIndex) return this.#refuse(connection, m, 'behind')
    if (s.role.reloading) return this.#refuse(connection, m, 'retry')
    // The replica's state was discarded or must be rebuilt, so the client must ask another member.
    if (s.state.stateless || s.state.rebuildAfter !== undefined) return this.#refuse(connection, m, 'moved')
    const leased = this.#lease.valid(s.step.now) // (a) the clock is read after the request arrived
    if (leased) this.#currentAt = s.step.now
    // PROTOCOL 10: if the caller uses a token, a stale read needs a lease or a ping round like any other read.
    // Otherwise this replica might not know that the token has been revoked.
    if (m.stale && !s.access.asks(connection))
      return this.#answer(connection, m, leased ? 0 : s.step.now - this.#currentAt, 0, askedAt)
    if (leased) return this.#answer(connection, m, 0, 0, askedAt)
    if (mayWait && this.gap.shouldWait()) return this.#hold(connection, m, 'epoch', askedAt)
    // The replica is sealed and has no lease. Only the next epoch can show which replicas are current.
    if (s.role.activated && s.role.sealed) return this.#refuse(connection, m, 'retry')
    if (!s.role.activated || !this.#stillChosen()) return this.#refuse(connection, m, 'moved')
    const own = this.#keep(connection, m)
    if (own !== undefined) this.ping.join((outcome) => this.#onRound(outcome, connection, own, askedAt))
  }

  /**
   * Returns a copy of the message for reads that must wait, because the receive buffer is valid for only one step. If
   * too many reads are waiting already, rejects these reads and returns undefined.
   */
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
        this.#send(w) // (c) commitIndex ≥ dep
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
    this.ping.abort()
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
   * Called when a ping round has ended. If the round succeeded, its reads are answered from the current state, which is
   * at least as new as the state was when the reads arrived.
   */
  #onRound(outcome: PingOutcome, connection: ConnectionId, message: ReadsMessage, askedAt: Millis): void {
    const s = this.#s
    this.#drop(message)
    if (outcome === 'confirmed') {
      this.#currentAt = s.step.now
      return this.#answer(connection, message, 0, 0, askedAt)
    }
    // This replica or another one is sealed, so the epoch is ending.
    if (outcome === 'refused' || !s.role.running) return this.#refuse(connection, message, 'retry')
    // An empty request only checks whether reads are served, which does not justify a log entry.
    if (message.count === 0) return this.#refuse(connection, message, 'retry')
    // Confirm the epoch through the log instead, by appending a barrier (an entry with no effect). Once the barrier is
    // committed, it proves that this epoch was still running when the barrier was appended.
    const barrier = this.#proposer.barrier()
    if (barrier !== undefined) return this.#answer(connection, message, 0, barrier + 1, askedAt)
    // Only the primary can confirm the epoch by appending a log entry, so redirect the client.
    this.#refuse(connection, message, 'moved')
  }

  #answer(
    connection: ConnectionId,
    m: ReadsMessage,
    ageMs: Millis,
    proof: Index = 0,
    askedAt = this.#s.step.now,
  ): void {
    const { access, due } = this.#s
    const permit = access.permitOf(connection)
    const atLeast = Math.max(proof, permit.dep)
    if (permit.refusal !== undefined) return this.#deny(connection, m, permit.refusal, atLeast)
    // R10: reads see the state after all entries of the log, and never a part of an entry.
    if (!due.advance() || due.isSpent) return this.#hold(connection, m, 'slice', askedAt)
    due.add(this.#read(connection, m, permit, ageMs, atLeast, askedAt))
    due.advance()
  }

  /**
   * (b) Answers the reads from the local state. Each answer depends on the log entries below `dep`, which is the
   * version of the data that was read, plus 1. An answer is sent now if those entries are committed, and otherwise as
   * soon as they are.
   */
  *#read(
    connection: ConnectionId,
    m: RemainingReads,
    permit: Permit,
    ageMs: Millis,
    atLeast: Index,
    askedAt: Millis,
  ): Job {
    const s = this.#s
    const { epoch } = s.role.meta
    const { allowed } = permit
    const { firstReadId } = m
    const stateEnd = s.log.nextIndex
    const ready = this.#ready
    const later = this.#later
    ready.reset()
    later.reset()
    const { queries } = s.counts
    let offsets: number[] = []
    let readyCount = 0
    let readyDep = 0
    let laterDep = 0
    let bytes = m.answeredBytes ?? 0
    const sendReady = (): void => {
      const answers = taken(ready)
      // The answers are also valid at the commit index, so a watch can continue from that index without a gap.
      const minIndex = Math.max(readyDep, Math.min(s.role.commitIndex, stateEnd))
      this.#send({ connection, firstReadId, count: readyCount, epoch, minIndex, ageMs, askedAt, answers })
      ready.reset()
      readyCount = readyDep = 0
    }
    const keepLater = (): void => {
      const some = { connection, firstReadId, count: offsets.length, epoch, minIndex: laterDep, offsets }
      this.#wait({
        ...some,
        ageMs,
        askedAt,
        answers: taken(later),
        dep: laterDep,
        deadline: s.step.now + s.role.params.failMs,
      })
      later.reset()
      offsets = []
      laterDep = 0
    }
    const { machine, changes: journal } = s.state
    const { slicing } = machine
    const { values } = journal
    values?.job.begin('query', ready, m.held)
    const overdueAt = m.stale ? undefined : s.time.overdueAt(READS.overdueMs)
    let at = m.ops.start
    let hasPaused = false
    s.supervision?.expectQueries(m.ops)
    machine.prefetch?.('query', m.ops.buffer, at, m.count)
    for (let i = 0; i < m.count; i++) {
      // One message with many small queries can request more data than fits in memory. Reject the remaining queries,
      // which the client then retries.
      if (bytes > MAX_MESSAGE_BYTES) {
        s.step.reply(connection, refusedMessage(s, 'reads', 0, firstReadId + i, m.count - i, 'overloaded'))
        break
      }
      // The remaining queries wait for a later slice. During a pause, the log may have grown beyond the state.
      if (i > 0 && (hasPaused || s.due.isSpent)) {
        const ids = { firstReadId: firstReadId + i, count: m.count - i }
        const rest: RemainingReads = { ...m, ...ids, ops: { ...m.ops, start: at }, answeredBytes: bytes }
        this.#hold(connection, rest, 'slice', askedAt)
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
      // The data has expired, but there is no primary to log its removal. The client must retry, because expired data
      // must not be returned and only a log entry can remove it.
      if (overdueAt !== undefined && readsExpired(machine, m.ops.buffer, start, at, overdueAt)) {
        this.#refuseSome(connection, firstReadId, [i], 'retry')
        continue
      }
      if (at > start) queries[m.ops.buffer[start]!]!++
      const head = ready.grow(8)
      let ownQuery: ReadsMessage['ops'] | undefined
      let version: Job<Index> | Index
      try {
        version = (slicing ?? machine).read(m.ops.buffer, start, at, ready, this.#position, permit)
        while (typeof version !== 'number') {
          const step: IteratorResult<void, Index> = version.next()
          if (step.done === true) version = step.value
          else if (s.due.isSpent || s.due.first.isWaiting) {
            // The receive buffer is valid for only one step.
            ownQuery ??= ownOps({ buffer: m.ops.buffer, start: start - 4, end: at })
            if (!hasPaused) m = { ...m, ops: ownOps({ ...m.ops, start: at }) }
            hasPaused = true
            at = 0
            yield
          }
        }
      } catch (error) {
        if (!(error instanceof DamagedValueError || error instanceof ValueNotLoaded)) throw error
        ready.length = head
        values!.job.reply.rewind()
        journal.wanted = undefined
        const ops = ownQuery ?? { buffer: m.ops.buffer, start: start - 4, end: at }
        const query = { ...m, firstReadId: firstReadId + i, count: 1, ops }
        if (error instanceof ValueNotLoaded) this.#repeatWith(error.value, connection, query, askedAt)
        else this.#refuseDamaged(connection, firstReadId + i, [error.value as NamedValue])
        continue
      }
      const gaps = values !== undefined && values.job.reply.gaps.length > 0 ? values.job.reply.take() : undefined
      // The epoch has ended during a long query, so its entries may never be committed.
      if (s.role.meta.epoch !== epoch || s.role.reloading) {
        ready.length = head
        s.step.reply(connection, refusedMessage(s, 'reads', 0, firstReadId + i, m.count - i, 'retry'))
        break
      }
      if (journal.wanted !== undefined) {
        // A query that has paused is no longer in the message, so its client must repeat it.
        const ops = hasPaused ? undefined : { buffer: m.ops.buffer, start: start - 4, end: at }
        if (this.#awaitJournal(connection, ops && { ...m, firstReadId: firstReadId + i, count: 1, ops }, askedAt)) {
          ready.length = head
          continue
        }
      }
      writeU32(ready.buffer, head, i)
      writeU32(ready.buffer, head + 4, ready.length - head - 8)
      bytes += ready.length - head
      const dep = Math.max(1 + version, atLeast) // dep = 1 + version: the entry itself must be committed
      if (gaps !== undefined) {
        const isCached = gaps.length <= VALUES.maxCachedPerQuery
        const cold = isCached ? this.#fillQuickly(ready.buffer, gaps) : gaps
        if (cold.length > 0) {
          const minIndex = Math.max(dep, Math.min(s.role.commitIndex, stateEnd))
          const answers = ready.buffer.slice(head, ready.length)
          const one = { connection, firstReadId, count: 1, epoch, minIndex, ageMs, askedAt, answers, dep, offsets: [i] }
          this.#awaitValues(one, head === 0 ? cold : cold.map((gap) => namedGapAt(gap.at - head, gap)), isCached)
          ready.length = head
          continue
        }
      }
      if (s.role.commitIndex >= dep) {
        readyCount++
        if (dep > readyDep) readyDep = dep
        // Send the answers so far, which keeps each message far below the connection's size limit.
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
    // An empty request gets an empty reply, which shows that reads are served.
    if (readyCount > 0 || m.count === 0) sendReady()
    if (offsets.length > 0) keepLater()
  }

  /**
   * Reads the block of the journal that a query needs, and then repeats the query. Returns false if the query's present
   * answer, which tells the client to ask again, must be sent instead.
   */
  #awaitJournal(connection: ConnectionId, query: ReadsMessage | undefined, askedAt: Millis): boolean {
    const { changes: journal, journalIo } = this.#s.recovered
    const position = journal.wanted!
    journal.wanted = undefined
    if (position < journal.start || journal.isLoaded(position)) return false
    if (query === undefined || this.#s.step.now - askedAt >= READS.maxJournalWaitMs) {
      journalIo.whenLoaded(position)
      return false
    }
    const own = this.#keep(connection, query)
    if (own === undefined) return true
    journalIo.whenLoaded(position, () => {
      this.#drop(own)
      this.onReads(connection, own, askedAt, true)
    })
    return true
  }

  /** Fills the gaps whose values are available at once, and returns the others. */
  #fillQuickly(into: Uint8Array, gaps: readonly NamedGap[]): NamedGap[] {
    const { loader } = this.#s.recovered.changes.values!
    return gaps.filter((gap) => {
      const isFilled = loader.copy(gap, into, gap.at)
      if (isFilled) loader.cache.keep(gap, into)
      return !isFilled
    })
  }

  /** V3: completes an answer with values from the loader. It still shows the state at the time of the query. */
  #awaitValues(answer: Omit<Waiting, 'deadline'>, gaps: readonly NamedGap[], isCached: boolean): void {
    const { access, recovered, role, step } = this.#s
    const { connection, firstReadId, offsets, dep, answers } = answer
    this.#load(connection, firstReadId + offsets[0]!, answers, gaps, () => {
      if (isCached) for (const gap of gaps) recovered.changes.values!.loader.cache.keep(gap, answers)
      const isValid = role.meta.epoch === answer.epoch && !role.reloading
      if (!isValid || access.permitOf(connection).refusal !== undefined)
        this.#refuseSome(connection, firstReadId, offsets, 'retry')
      else if (role.commitIndex >= dep) this.#send(answer)
      else this.#wait({ ...answer, deadline: step.now + role.params.failMs })
    })
  }

  /** V3: loads a value on which the answer to a query depends, and then repeats the query. */
  #repeatWith(value: NamedValue, connection: ConnectionId, query: RemainingReads, askedAt: Millis): void {
    const { into, gaps } = bufferFor([value])
    const held = new Map([...(query.held ?? [])].slice(-VALUES.maxCachedPerQuery)).set(value.address, into)
    const again: RemainingReads = { ...query, ops: ownOps(query.ops), held }
    this.#load(connection, query.firstReadId, into, gaps, () => this.#hold(connection, again, 'slice', askedAt))
  }

  /** Calls `then` if all gaps have been filled, and otherwise refuses the read. */
  #load(connection: ConnectionId, readId: number, into: Uint8Array, gaps: readonly NamedGap[], then: () => void): void {
    if (this.#coldBytes > MAX_WAITING_READ_BYTES) return this.#refuseSome(connection, readId, [0], 'overloaded')
    const bytes = Math.max(into.length, READS.minColdBytes)
    this.#coldBytes += bytes
    this.#s.recovered.changes.values!.loader.load(into, gaps, (missing) => {
      this.#coldBytes -= bytes
      if (missing.length > 0) this.#refuseDamaged(connection, readId, missing)
      else then()
    })
  }

  /** The client tries again until the repair has found a copy, or has shown that there is none. */
  #refuseDamaged(connection: ConnectionId, readId: number, damaged: readonly NamedValue[]): void {
    const s = this.#s
    const values = s.recovered.changes.values!
    const lost = damaged.find(({ address }) => values.isLost(address))
    if (lost === undefined) return this.#refuseSome(connection, readId, [0], 'retry')
    const problem = lostValueRefusal(lost, s.bytes, values.olderPeers)
    s.step.reply(connection, refusedMessage(s, 'reads', 0, readId, 1, 'invalid', problem))
  }

  /**
   * Holds answers until the entries that they depend on are committed. A sealed replica commits nothing more, so it
   * tells the client to retry instead.
   */
  #wait(w: Waiting): void {
    if (this.#s.role.sealed) return this.#refuseSome(w.connection, w.firstReadId, w.offsets, 'retry')
    if (this.#full(w.count)) return this.#refuseSome(w.connection, w.firstReadId, w.offsets, 'overloaded')
    this.#waitingReads += w.count
    this.#waitingBytes += w.answers.length
    this.#waiting.push(w)
    this.waitedAt = this.#s.step.now
    this.#s.scheduler.activate(this)
  }

  #send(a: Answers): void {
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
    this.#refuseSome(w.connection, w.firstReadId, w.offsets, 'retry')
  }

  #forget(w: Waiting): void {
    this.#waitingReads -= w.count
    this.#waitingBytes -= w.answers.length
  }

  #full(more: number): boolean {
    return this.#waitingReads + more > MAX_WAITING_READS || this.#waitingBytes > MAX_WAITING_READ_BYTES
  }

  /** Whether this replica's epoch is still the newest one that it knows of. */
  #stillChosen(): boolean {
    return (this.#s.role.configuration?.epoch ?? 0) <= this.#s.role.meta.epoch
  }

  #refuse(connection: ConnectionId, m: ReadsMessage, reason: RefusalReason): void {
    this.#s.step.reply(connection, refusedMessage(this.#s, 'reads', 0, m.firstReadId, m.count, reason))
  }

  #refuseOne(
    connection: ConnectionId,
    m: ReadsMessage,
    offset: number,
    reason: 'invalid' | 'denied',
    problem: string,
  ): void {
    this.#s.step.reply(connection, refusedMessage(this.#s, 'reads', 0, m.firstReadId + offset, 1, reason, problem))
  }

  /** A denial that depends on an uncommitted entry may be undone, so the client is told to retry instead. */
  #deny(connection: ConnectionId, m: ReadsMessage, refusal: Refusal, dep: Index): void {
    const s = this.#s
    if (dep > s.role.commitIndex) return this.#refuse(connection, m, 'retry')
    s.step.reply(connection, refusedMessage(s, 'reads', 0, m.firstReadId, m.count, 'denied', refusal.message))
  }

  /** Rejects the reads at `offsets`, with one message for each range of adjacent offsets. */
  #refuseSome(connection: ConnectionId, firstReadId: number, offsets: readonly number[], reason: RefusalReason): void {
    for (let i = 0; i < offsets.length;) {
      let n = 1
      while (i + n < offsets.length && offsets[i + n] === offsets[i]! + n) n++
      this.#s.step.reply(connection, refusedMessage(this.#s, 'reads', 0, firstReadId + offsets[i]!, n, reason))
      i += n
    }
  }
}

/**
 * Returns the bytes in the writer. For a large answer, the writer's buffer is handed over instead of copied, because
 * copying would block the event loop.
 */
function taken(w: Writer): Uint8Array {
  return w.length > MAX_RECORD_BYTES ? w.giveAway(4 * 1024) : w.take()
}

function readsExpired(
  machine: StateMachine,
  buffer: Uint8Array,
  start: number,
  end: number,
  elapsedMs: Millis,
): boolean {
  return (machine.isOver ?? machine.readsExpired)?.call(machine, buffer, start, end, elapsedMs) === true
}
