// Reads (PROTOCOL 4). They are batched like requests but need no stable ids, because a read can be retried at any
// replica. All reads go to one randomly chosen replica, in the clerk's zone if possible.
import { AdaptiveWindow, backoffMs, DecodeError, FRAGMENT_BYTES, MAX_RUN_REQUESTS, readU32 } from '@coppice/protocol'
import type {
  Clock,
  Epoch,
  Index,
  Millis,
  Outcome,
  Random,
  ReadRepliesMessage,
  RefusalReason,
  RefusedMessage,
} from '@coppice/protocol'
import type { ReadOptions } from '../api.ts'
import { Avoided } from '../routing/avoided.ts'
import { type Call, type CallOwner, CallQueue } from '../calls/call.ts'
import { failure } from '../calls/failures.ts'
import { LoadShedder } from '../calls/load-shedder.ts'
import type { Member, ReplicaLink } from '../routing/members.ts'
import type { OpenCalls } from '../calls/open-calls.ts'
import { ReplicaChoice } from '../routing/replica-choice.ts'
import type { Routing } from '../routing/routing.ts'
import { buildOps, copyOut } from '../calls/run-builder.ts'
import { CALL_WINDOW, RETRY_WINDOW } from '../settings.ts'
import { SentReads } from './sent-reads.ts'

const FRAME_BYTES = FRAGMENT_BYTES - 64
const AVOID_BASE_MS = 10
/**
 * An unanswered read is retried at another replica after this multiple of silenceMs, even if the first replica is still
 * sending other messages.
 */
const OVERDUE_SILENCES = 2

export interface ReadsPorts {
  readonly clock: Clock
  readonly random: Random
  readonly routing: Routing
  readonly calls: OpenCalls
  readonly schedule: () => void
  /** Fails a queued call because of overload. */
  readonly shed: (call: Call) => void
  readonly maxInFlight: number
  readonly silenceMs: number
  /** Replicas in this zone are preferred; '' for no preference. */
  readonly zone: string
}

interface Lane {
  readonly queue: CallQueue
  readonly primary: boolean
  readonly stale: boolean
}

export class Reads implements CallOwner {
  /**
   * The lowest epoch and log index that the answer to any later read must reflect. They give the clerk read-your-writes
   * consistency.
   */
  minEpoch: Epoch = 0
  minIndex: Index = 0
  readonly #ports: ReadsPorts
  readonly #lanes: readonly Lane[] = [
    { queue: new CallQueue(), primary: false, stale: false },
    { queue: new CallQueue(), primary: true, stale: false },
    { queue: new CallQueue(), primary: false, stale: true },
    { queue: new CallQueue(), primary: true, stale: true },
  ]
  /** All transmissions whose replies are still accepted. */
  readonly #sent = new SentReads()
  /** The number of calls in flight. Retransmissions are not counted. */
  #underWay = 0
  #nextId = 1
  readonly #congestion: AdaptiveWindow
  readonly #shedder: LoadShedder
  readonly #avoided: Avoided
  readonly #choice: ReplicaChoice
  #cancelRetry: (() => void) | undefined = undefined
  #lastRefusal: RefusalReason | '' = ''

  constructor(ports: ReadsPorts) {
    this.#ports = ports
    this.#shedder = new LoadShedder(
      this.#lanes.map(({ queue }) => queue),
      ports.shed,
    )
    this.#congestion = new AdaptiveWindow(CALL_WINDOW, this.#shedder.targetOf)
    this.#avoided = new Avoided(ports.clock, ports.random)
    this.#choice = new ReplicaChoice(ports, this.#avoided)
  }

  get idle(): boolean {
    return this.#underWay === 0 && !this.#waiting
  }
  get inFlight(): number {
    return this.#underWay
  }

  get #waiting(): boolean {
    for (let i = 0; i < this.#lanes.length; i++) if (this.#lanes[i]!.queue.size > 0) return true
    return false
  }

  submit(call: Call, options: ReadOptions | undefined): void {
    if (options !== undefined) call.lane = (options.from === 'primary' ? 1 : 0) + (options.stale === true ? 2 : 0)
    call.patienceMs = options?.patienceMs ?? 0
    this.#shedder.calls++
    this.#enqueue(call)
  }

  withdraw(call: Call): Outcome {
    this.#forget(call)
    // A read changes nothing.
    return 'not-applied'
  }

  lastFailure(): string {
    return this.#lastRefusal === '' ? '' : `a replica refused: ${this.#lastRefusal}`
  }

  get overloaded(): boolean {
    return this.#lastRefusal === 'overloaded'
  }

  /** Records a log position that this clerk has seen. Later reads see at least that position. */
  saw(epoch: Epoch, index: Index): void {
    if (epoch > this.minEpoch) this.minEpoch = epoch
    if (index > this.minIndex) this.minIndex = index
  }

  flush(): void {
    if (!this.#waiting) return
    const now = this.#ports.clock.now()
    this.#shedder.shed(now)
    for (const lane of this.#lanes) {
      while (lane.queue.size > 0 && this.#space(now) > 0) {
        const link = this.#target(lane)?.link
        if (link === undefined) break
        this.#send(lane, link, now)
      }
    }
    this.#maybeRetryLater(now)
  }

  isStale(call: Call): boolean {
    return this.#lanes[call.lane]!.stale
  }

  /** Returns whether a linearizable read was answered. */
  onReplies(member: Member, message: ReadRepliesMessage): boolean {
    let isCurrent = false
    const { replies, epoch, minIndex, ageMs } = message
    this.#avoided.forgive(member.id)
    const { calls } = this.#ports
    const { buffer, end } = replies
    let at = replies.start
    for (let i = 0; i < message.count; i++) {
      if (at + 8 > end) throw new DecodeError('a read reply is truncated')
      const id = message.firstReadId + readU32(buffer, at)
      const start = at + 8
      at = start + readU32(buffer, at + 4)
      if (at > end) throw new DecodeError('a read reply is truncated')
      const call = this.#sent.get(id)
      if (call === undefined) continue
      this.#forget(call)
      // A stale read does not raise the minimum position of later reads.
      if (!this.isStale(call)) {
        this.saw(epoch, minIndex)
        isCurrent = true
      }
      if (call.detailed) calls.succeed(call, { bytes: copyOut(buffer, start, at), ageMs, epoch, minIndex })
      else calls.answer(call, buffer, start, at)
    }
    if (at !== end) throw new DecodeError(`a read reply has ${end - at} unexpected trailing bytes`)
    this.#shedder.answers += message.count
    this.#congestion.onCompleted(this.#ports.clock.now(), message.firstReadId + message.count - 1)
    this.#lastRefusal = ''
    if (this.#waiting) this.#ports.schedule()
    return isCurrent
  }

  onRefused(member: Member, message: RefusedMessage): void {
    const { firstId, count, reason } = message
    if (reason === 'denied') return this.#onDenied(message)
    const unsupported = reason === 'unsupported'
    const invalid = unsupported || reason === 'invalid' || reason === 'tooLarge'
    let primaryLane = false
    for (let id = firstId; id < firstId + count; id++) {
      const call = this.#sent.get(id)
      if (call === undefined) continue
      // A later transmission of this read is in flight or queued.
      if (call.id !== id || call.queue !== undefined) {
        this.#sent.delete(id)
        continue
      }
      if (invalid && id === firstId) {
        this.#forget(call)
        const details = { outcome: 'not-applied' as const, epoch: message.epoch, unsupported }
        const code = reason === 'tooLarge' ? 'TOO_LARGE' : 'INVALID_ARGUMENT'
        this.#ports.calls.fail(call, failure(call, code, message.message, details))
        continue
      }
      primaryLane ||= this.#lanes[call.lane]!.primary
      this.#sent.delete(id)
      this.#again(call)
    }
    if (invalid) return
    this.#lastRefusal = reason
    this.#avoided.add(member.id, AVOID_BASE_MS)
    if (reason !== 'moved') return
    if (primaryLane) this.#ports.routing.onNotPrimary(member, message.primary)
    else this.#ports.routing.onSilent(member, false)
  }

  // Fails denied reads without a retry, because every replica would reach the same decision about the token (PROTOCOL
  // 10).
  #onDenied({ firstId, count, epoch, message }: RefusedMessage): void {
    for (let id = firstId; id < firstId + count; id++) {
      const call = this.#sent.get(id)
      if (call === undefined) continue
      this.#forget(call)
      this.#ports.calls.fail(call, failure(call, 'UNAUTHORIZED', message, { outcome: 'not-applied', epoch }))
    }
    if (this.#waiting) this.#ports.schedule()
  }

  /** Called when links or roles have changed. Retries the reads that were sent on a closed link. */
  onChange(): void {
    for (const [id, call] of this.#sent.entries()) {
      if (call.id !== id || call.queue !== undefined || (call.link as ReplicaLink).open) continue
      this.#sent.delete(id)
      this.#again(call)
    }
    this.#ports.schedule()
  }

  /** Retries overdue reads. Called a few times per silenceMs. */
  tick(now: Millis): void {
    const { silenceMs, routing } = this.#ports
    this.#shedder.tick(now)
    // The wait for a standby's connection may have ended.
    if (this.#waiting && routing.configuration?.standbys !== undefined) this.#ports.schedule()
    for (const member of routing.members.all()) {
      const lastContactAt = Math.max(member.lastContactAt, member.arrivingAt)
      const waitMs = silenceMs * (now - lastContactAt > silenceMs ? 1 : OVERDUE_SILENCES)
      let silent = false
      for (const [id, call] of this.#sent.entries()) {
        if (call.id !== id || call.queue !== undefined || call.link !== member.link) continue
        const since = Math.max(call.sentAt, member.arrivingAt)
        if (now - since < backoffMs(call.attempts - 1, waitMs)) continue
        silent = true
        if (now - call.sentAt < call.patienceMs * call.attempts) continue
        // Retry elsewhere, but still accept a late reply to this transmission.
        call.earlierIds ??= []
        call.earlierIds.push(id)
        this.#sent.keepEarlier(call)
        this.#again(call)
      }
      if (!silent) continue
      this.#avoided.add(member.id, silenceMs)
      routing.onSilent(member, false)
    }
  }

  close(): void {
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
  }

  // Queues a read again after its transmission has failed or timed out.
  #again(call: Call): void {
    this.#underWay--
    this.#congestion.restart(this.#ports.clock.now(), RETRY_WINDOW)
    this.#enqueue(call)
  }

  /** The number of reads that may be sent now. */
  #space(now: Millis): number {
    return Math.min(this.#ports.maxInFlight - this.#underWay, this.#congestion.space(now, this.#underWay))
  }

  // Stops waiting for any transmission of this read.
  #forget(call: Call): void {
    if (call.queue !== undefined) call.queue.remove(call)
    else if (call.id !== 0) this.#underWay--
    if (call.id !== 0) this.#sent.delete(call.id)
    if (call.earlierIds === undefined) return
    for (const id of call.earlierIds) this.#sent.delete(id)
    call.earlierIds = undefined
  }

  #enqueue(call: Call): void {
    this.#lanes[call.lane]!.queue.push(call)
    this.#ports.schedule()
  }

  #send(lane: Lane, link: ReplicaLink, now: Millis): void {
    const run: Call[] = []
    let bytes = 0
    const available = Math.min(MAX_RUN_REQUESTS, this.#space(now))
    const firstReadId = this.#nextId
    for (let call = lane.queue.head; call !== undefined && run.length < available; call = lane.queue.head) {
      const size = 4 + call.size
      if (run.length > 0 && bytes + size > FRAME_BYTES) break
      lane.queue.remove(call)
      call.id = this.#nextId++
      call.attempts++
      call.link = link
      call.sentAt = now
      this.#sent.add(call)
      this.#underWay++
      run.push(call)
      bytes += size
    }
    this.#congestion.onStarted(now, firstReadId, this.#underWay)
    link.send({
      kind: 'reads',
      firstReadId,
      minEpoch: lane.stale ? 0 : this.minEpoch,
      minIndex: lane.stale ? 0 : this.minIndex,
      stale: lane.stale,
      count: run.length,
      ops: buildOps(run, bytes),
    })
  }

  #target(lane: Lane): Member | undefined {
    if (!lane.primary) return lane.stale ? this.#choice.staleReplica() : this.#choice.replica()
    const primary = this.#ports.routing.needPrimary()
    return primary === undefined || this.#avoided.has(primary.id) ? undefined : primary
  }

  // If reads wait because all replicas are avoided, schedules a flush for when the first backoff expires.
  #maybeRetryLater(now: Millis): void {
    if (this.#cancelRetry !== undefined || !this.#waiting) return
    const waitMs = this.#avoided.untilNextMs(now)
    if (waitMs === Infinity) return
    this.#cancelRetry = this.#ports.clock.after(waitMs, () => {
      this.#cancelRetry = undefined
      this.#ports.schedule()
    })
  }
}
