// Decides when a client's write or read is handled (PROTOCOL 5 R9, R10). It is handled at once if nothing stands in its
// way. Otherwise it waits in the queue, where it has no log index and can still be cancelled or rejected.
import type { ClientToReplica, ConnectionId, Millis, ReadsMessage, RequestsMessage } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { BATCH, INBOX, READS, WINDOW } from '../../tuning.ts'
import type { Reads } from '../reads/reads.ts'
import type { Primary } from '../writes/primary.ts'
import type { Proposer } from '../writes/proposer.ts'
import { leadingRenewals } from '../writes/renewals.ts'
import { refusedMessage } from '../writes/replies.ts'
import { BatchSize } from './batch-size.ts'
import { bytesOf, countOf, endOf, partOf, type WriteMessage } from './messages.ts'
import { Queue, type Lane, type Reason } from './queue.ts'
import { fits } from './write-window.ts'

type Needs = Pick<
  Services,
  'access' | 'counts' | 'due' | 'log' | 'options' | 'role' | 'rules' | 'scheduler' | 'step' | 'supervision'
>

export class Inbox implements Task {
  readonly #s: Needs
  readonly #proposer: Proposer
  readonly #primary: Primary
  readonly #reads: Reads
  readonly #queue: Queue
  /** The last time at which a write had to wait for the window. */
  #fullAt: Millis = -Infinity
  #isTurnOfReads = false
  /** Whether the state machine runs in another process. Its work is then timed and not counted. */
  readonly #isTimed: boolean
  readonly #commands = new BatchSize()
  readonly #queries = new BatchSize()
  /** Set after a long batch. The next one waits for a timer, so that the host reads its other inputs first. */
  #pausedUntil: Millis | undefined

  constructor(s: Needs, proposer: Proposer, primary: Primary, reads: Reads) {
    this.#s = s
    this.#proposer = proposer
    this.#primary = primary
    this.#reads = reads
    this.#isTimed = s.supervision?.workedMs !== undefined
    this.#queue = new Queue((connection, { of, clerkId, firstId, count }) =>
      s.step.reply(connection, refusedMessage(s, of, clerkId, firstId, count, 'overloaded')),
    )
    primary.ahead.onLoaded = () => {
      const lanes = [...this.#queue.waiting.values.byToken.values()].flatMap((own) => [...own])
      for (const lane of lanes) this.#classify(lane)
    }
  }

  onWrite(connection: ConnectionId, m: WriteMessage): void {
    const { window, urgent, values } = this.#queue.waiting
    const isNext =
      !this.#isTimed &&
      window.lanes + urgent.lanes + values.lanes === 0 &&
      m.kind === 'requests' &&
      this.#proposer.mayPropose &&
      m.count <= this.#space &&
      fits(m.ops.end - m.ops.start, this.#proposer.uncommittedBytes)
    if ((isNext || !this.#mayWait(connection)) && this.#primary.prepare(connection, m)) this.#admit(connection, m)
    else this.hold(connection, m, this.#reasonOf(m))
  }

  onReads(connection: ConnectionId, m: ReadsMessage): void {
    if (this.#isTimed && this.#mayWait(connection)) this.hold(connection, m, 'slice')
    else this.#reads.onReads(connection, m, this.#s.step.now, true)
  }

  hold(connection: ConnectionId, m: WriteMessage | ReadsMessage, reason: Reason, arrivedAt = this.#s.step.now): void {
    if (!this.#mayWait(connection)) return this.#queue.refuse(connection, m)
    const lane = this.#queue.put(connection, this.#s.access.permitOf(connection).token, m, reason, arrivedAt)
    this.#classify(lane)
    // A write that has its turn now must not displace others.
    if (m.kind !== 'reads') this.settle()
    this.#queue.trim(lane)
    this.#s.scheduler.activate(this)
  }

  clientGone(connection: ConnectionId): void {
    this.#queue.clientGone(connection)
  }

  get isEmpty(): boolean {
    return this.#queue.bytes === 0
  }

  get waitingWrites(): number {
    return this.#queue.waiting.window.requests + this.#queue.waiting.urgent.requests
  }

  get isActive(): boolean {
    return this.#queue.bytes > 0 || this.#primary.window.latency.isTiming
  }

  get wakeAt(): Millis {
    if (this.#queue.bytes === 0) return Infinity
    return Math.min(
      this.#queue.waiting.epoch.lanes > 0 ? this.#reads.gap.until : Infinity,
      this.#pausedUntil ?? Infinity,
      this.#redirectAt,
    )
  }

  /** V3: a backup's entry may wait long for its values. The primary has loaded them ahead, and can answer meanwhile. */
  get #redirectAt(): Millis {
    const { due, role } = this.#s
    const { slice } = this.#queue.waiting
    if (!due.first.isWaiting || role.leading || slice.lanes === 0) return Infinity
    return slice.next.items[0]!.arrivedAt + READS.maxValueWaitMs
  }

  #redirect(lane: Lane): void {
    const { firstReadId, count } = this.#queue.take(lane, Infinity) as ReadsMessage
    this.#s.step.reply(lane.connection, refusedMessage(this.#s, 'reads', 0, firstReadId, count, 'retry'))
  }

  /** Handles the messages whose reason for waiting has ended. */
  settle(): void {
    const { role, step } = this.#s
    const { latency } = this.#primary.window
    const { mayPropose, awaitsVersions } = this.#proposer
    if (mayPropose) latency.onCompleted(step.now, this.#primary.completedIndex)
    else latency.restart(step.now, Infinity)
    if (this.#queue.bytes === 0) return
    if (this.#queue.waiting.epoch.lanes > 0 && this.#reads.gap.isOver()) this.#release('epoch')
    // The senders are redirected, unless this server is about to become the primary (DRAIN), or to switch the group (R13).
    if (!mayPropose && !awaitsVersions && role.drain?.target !== this.#s.options.id)
      this.#release('urgent', 'window', 'values')
    if (role.reloading) return this.#release('urgent', 'window', 'values', 'slice')
    if (step.now >= (this.#pausedUntil ?? Infinity)) this.#pausedUntil = undefined
    while (step.now >= this.#redirectAt) this.#redirect(this.#queue.waiting.slice.next)
    while (this.#serveUrgent() || (!this.#isTimed && this.#serveInTurn()));
  }

  /** Whether a machine in another process has requests to run. */
  get wantsBatch(): boolean {
    return (
      this.#isTimed && this.#pausedUntil === undefined && (this.#queue.waiting.slice.lanes > 0 || this.#hasCommands)
    )
  }

  /** Runs the commands and queries that the machine completes in about one batch's time. The commands share a record. */
  runBatch(): void {
    const { window } = this.#queue.waiting
    let ms = 0
    // The first batch may have been smaller than it could be.
    for (let left = this.#hasCommands ? Infinity : 0; window.requests < left && ms < BATCH.ms / 2;) {
      left = window.requests
      ms += this.#run(this.#commands, (most) => this.#serveWrite(most))
    }
    ms += this.#run(this.#queries, (most) => this.#serveRead(most))
    if (ms >= BATCH.ms / 2) this.#pausedUntil = this.#s.step.now + ms + BATCH.pauseMs
  }

  /** A few commands wait until the records in flight are committed, because a record costs more than they do. */
  get #hasCommands(): boolean {
    const { lanes, requests } = this.#queue.waiting.window
    if (lanes === 0 || !this.#proposer.mayPropose) return false
    if (this.#inFlight === 0) return true
    const hasSpace = this.#space > 0 && fits(Infinity, this.#proposer.uncommittedBytes)
    return hasSpace && requests >= Math.min(this.#commands.size, BATCH.worthyCommands)
  }

  /** Serves one batch, and returns the processor time that the machine has needed. */
  #run(batch: BatchSize, serve: (most: number) => number): Millis {
    const { due, step, supervision } = this.#s
    const before = supervision!.workedMs!
    const size = batch.begin(step.now)
    let count = 0
    for (let served = 1; served > 0 && count < size; count += served) served = serve(size - count)
    due.settle()
    const ms = supervision!.workedMs! - before
    if (count > 0) batch.measured(count, ms, step.now + ms)
    return ms
  }

  #serveUrgent(): boolean {
    const { urgent } = this.#queue.waiting
    // The window may have shrunk far below the operations in flight, which must not keep renewals out.
    const reserve = WINDOW.max + WINDOW.renewalReserve - this.#inFlight
    if (urgent.lanes === 0 || reserve <= 0 || !this.#proposer.mayPropose) return false
    const lane = urgent.next
    const m = lane.items[0]!.message as WriteMessage
    if (!this.#primary.prepare(lane.connection, m)) return false
    return this.#deliver(lane, m.kind === 'requests' ? leadingRenewals(this.#s.rules, m, reserve) : Infinity) > 0
  }

  /** Reads and writes take turns, even if each of them spends a whole slice. */
  #serveInTurn(): boolean {
    if (this.#isTurnOfReads && this.#serveRead(Infinity) > 0) return true
    return this.#serveWrite(Infinity) > 0 || this.#serveRead(Infinity) > 0
  }

  /** This method and the next give one lane its turn. They return the number of requests, or 0 if all must wait. */
  #serveRead(most: number): number {
    const { due } = this.#s
    const { slice } = this.#queue.waiting
    return slice.lanes > 0 && due.advance() && !due.isSpent ? this.#deliver(slice.next, most) : 0
  }

  #serveWrite(most: number): number {
    const { window } = this.#queue.waiting
    if (window.lanes === 0 || !this.#proposer.mayPropose) return 0
    const { now } = this.#s.step
    const { uncommittedBytes } = this.#proposer
    const space = fits(0, uncommittedBytes) ? this.#space : 0
    for (let blocked = 0; space > 0 && blocked < window.lanes * window.byToken.size; blocked++) {
      const lane = window.next
      const { message, arrivedAt } = lane.items[0]!
      // Old requests are rejected only here, and thus only while the group commits. A primary that is cut off stays
      // silent, which makes its clients look for a successor.
      if (this.#fullAt >= arrivedAt && now - arrivedAt > INBOX.maxWaitMs + bytesOf(message) / INBOX.resentBytesPerMs) {
        this.#queue.reject(lane)
        return 1
      }
      if (fits(bytesOf(message), uncommittedBytes)) {
        if (!this.#primary.prepare(lane.connection, message as WriteMessage)) return 0
        const share = Math.ceil((this.#isTimed ? most : this.#primary.window.size) / window.lanes)
        return this.#deliver(lane, Math.min(most, space, Math.max(INBOX.minQuantum, share)))
      }
      // A large request that does not fit lets the other lanes go on.
      window.pass(lane)
    }
    this.#fullAt = now
    return 0
  }

  /** Handles all messages that wait for these reasons. */
  #release(...reasons: Reason[]): void {
    const all = reasons.map((reason) => this.#queue.waiting[reason])
    for (let turns; (turns = all.find(({ lanes }) => lanes > 0)) !== undefined;) this.#deliver(turns.next, Infinity)
  }

  #deliver(lane: Lane, most: number): number {
    const { arrivedAt } = lane.items[0]!
    const m = this.#queue.take(lane, most)
    this.#classify(lane)
    this.#isTurnOfReads = m.kind !== 'reads'
    if (m.kind === 'reads') this.#reads.onReads(lane.connection, m, arrivedAt, lane.reason === 'slice')
    else this.#admit(lane.connection, m as WriteMessage)
    this.#s.due.spend(INBOX.messageWork + bytesOf(m) / INBOX.bytesPerWork)
    return Math.max(1, countOf(m))
  }

  #admit(connection: ConnectionId, m: WriteMessage): void {
    const { log, scheduler, step } = this.#s
    const before = log.nextIndex
    const ready = m.kind === 'requests' && this.#proposer.mayPropose ? this.#withoutCold(connection, m) : m
    if (ready !== undefined) this.#primary.handle(connection, ready)
    if (log.nextIndex === before || m.kind !== 'requests') return
    this.#primary.window.latency.onStarted(step.now, log.nextIndex, this.#inFlight)
    scheduler.activate(this)
  }

  /** Returns the leading requests whose values are loaded, if there are any. The others go back into the queue. */
  #withoutCold(connection: ConnectionId, m: RequestsMessage): WriteMessage | undefined {
    const { access, scheduler, step } = this.#s
    const to = this.#primary.ahead.readyTo(connection, m)
    if (to >= endOf(m)) return m
    const { token } = access.permitOf(connection)
    const lane = this.#queue.put(connection, token, partOf(m, to, Infinity), 'values', step.now)
    this.#classify(lane)
    scheduler.activate(this)
    return to > m.firstRequestId ? (partOf(m, 0, to) as WriteMessage) : undefined
  }

  /** A session's messages keep their order, so its first message decides what the session waits for. */
  #classify(lane: Lane): void {
    if (typeof lane.key === 'string' || lane.items.length === 0) return
    this.#queue.setReason(lane, this.#reasonOf(lane.items[0]!.message))
  }

  /** A registration is urgent because a clerk may need another session for its renewals. */
  #reasonOf(m: ClientToReplica): Reason {
    if (m.kind === 'requests' && this.#primary.ahead.holdsBack(m)) return 'values'
    return m.kind !== 'requests' || leadingRenewals(this.#s.rules, m, 1) > 0 ? 'urgent' : 'window'
  }

  /** A caller without a valid token must not fill the queue. */
  #mayWait(connection: ConnectionId): boolean {
    return this.#s.access.permitOf(connection).refusal === undefined
  }

  get #space(): number {
    return this.#isTimed ? WINDOW.max - this.#inFlight : this.#primary.window.space(this.#s.step.now, this.#inFlight)
  }

  get #inFlight(): number {
    return this.#s.log.nextIndex - this.#primary.completedIndex
  }
}
