// The log's time and the true time, as this replica knows them in its current role (PROTOCOL 6). It also asks the host
// to save the log's time, from which the next core continues.
import type { Epoch, Millis, NodeId, TimelineSpan } from '@coppice/protocol'
import type { Services } from '../services.ts'
import { LogClock } from './log-clock.ts'
import type { LogEnd, LogTimes } from './log-clock.ts'
import { skipsOf, Timeline } from './timeline.ts'
import { TrueTime } from './true-time.ts'
import { UPKEEP } from '../../tuning.ts'

type Needs = Pick<Services, 'activity' | 'disk' | 'log' | 'options' | 'recovered' | 'role' | 'state' | 'step'>

/** Within a transfer, the timeline is sent again at most this often. */
const SHARE_EVERY_MS = 1_000

export class ReplicaTime {
  /** The log's time, both as the primary and as a backup. */
  readonly clock: LogClock
  readonly trueTime: TrueTime
  readonly #s: Needs
  /** Undefined if the host saves no timeline, or the state machine keeps no history. */
  readonly #timeline: Timeline | undefined
  /** When the timeline was last sent to each server. */
  readonly #sharedAt = new Map<NodeId, Millis>()
  /** When the host was last told to save the log's time, and for which epoch. */
  #saved: { readonly epoch: Epoch; readonly at: Millis } = { epoch: 0, at: -Infinity }

  constructor(s: Needs) {
    this.#s = s
    this.trueTime = new TrueTime(s.options.clockErrorMs)
    this.clock = new LogClock(this.logEnd, s.step.now, s.recovered.time)
    const { timeline } = s.options
    if (timeline === undefined || s.recovered.changes.id === undefined) return
    this.#timeline = new Timeline(timeline.spans, {
      lineage: () => s.role.meta.lineage,
      wallOffsetMs: () => this.trueTime.wallAt(0) ?? timeline.wallOffsetMs,
      originMs: () => this.originMs,
      current: () => {
        const { told } = this.clock
        const { epoch, start } = s.role.meta
        return told?.epoch === epoch ? { epoch, from: start, originMs: told.at - told.elapsedMs } : undefined
      },
    })
    // Releases before 0.8.0 keep no timeline, but their saved log time dates their last epoch.
    const { time: kept, meta } = s.recovered
    if (kept?.epoch === meta.epoch && meta.epoch > 0)
      this.#timeline.learn(
        [{ epoch: meta.epoch, from: meta.start, originMs: s.step.now - kept.agoMs - kept.elapsedMs }],
        0,
      )
    s.recovered.changes.chronology = this.#timeline
  }

  /**
   * Sends the timeline to a server that copies entries from this one. Only the timeline tells which indexes a rollback has
   * skipped, and those are copied in a snapshot. It therefore always precedes a snapshot's first chunk, on the same link.
   */
  shareTimeline(to: NodeId, beginsSnapshot = false): void {
    const { role, step } = this.#s
    if (this.#timeline === undefined) return
    if (!beginsSnapshot && step.now < (this.#sharedAt.get(to) ?? -Infinity) + SHARE_EVERY_MS) return
    this.#sharedAt.set(to, step.now)
    step.send(to, { kind: 'timeline', group: role.meta.group, ...this.#timeline.shared(step.now) })
  }

  onTimeline(spans: readonly TimelineSpan[], wallMs: Millis): void {
    this.#timeline?.learn(spans, wallMs - this.#s.step.now)
    this.#saveTimeline()
  }

  #saveTimeline(): void {
    if (this.#timeline === undefined) return
    const { disk, role, step } = this.#s
    const spans = this.#timeline.update()
    step.effects.push({ kind: 'keepTimeline', spans })
    const skips = skipsOf(spans)
    const isStored = ({ from, to }: TimelineSpan) => role.meta.skips?.some((s) => s.from === from && s.to === to)
    if (!skips.every(isStored)) disk.writeMeta({ skips })
  }

  /** The epoch and the time of the newest record. */
  get logEnd(): LogEnd {
    const { log, role } = this.#s
    return { epoch: role.epochAt(log.nextIndex - 1), elapsedMs: log.elapsedMs }
  }

  /** Lower bounds on the log's current time, from this replica's knowledge. */
  get logTimes(): LogTimes {
    const { role, step } = this.#s
    return this.clock.estimate(this.logEnd, step.now, role.params.drift)
  }

  /** A lower bound on the log's current time, in any role. */
  get sureElapsedMs(): Millis {
    return this.#s.role.leading ? this.elapsedMs : this.logTimes.sure
  }

  /** The log's current time, while this replica is the primary. */
  get elapsedMs(): Millis {
    return Math.max(this.#s.log.elapsedMs, this.clock.elapsed(this.#s.step.now))
  }

  /** A lower bound on the true time. */
  get earliestMs(): Millis {
    return this.trueTime.range(this.#s.step.now, this.#s.role.params.drift).earliestMs
  }

  /** The wall clock's reading at which the log's time was 0, or undefined until the driver has reported that clock. */
  get originMs(): Millis | undefined {
    const wallMs = this.trueTime.wallAt(this.#s.step.now)
    return wallMs === undefined ? undefined : Math.floor(wallMs - this.sureElapsedMs)
  }

  /**
   * Checks for an expiry that the log should have recorded at least `lateMs` ago, according to the state after the last
   * applied entry. If there is one, returns the log's current time minus `lateMs`. Otherwise returns undefined.
   */
  overdueAt(lateMs: Millis): Millis | undefined {
    const { role, state, step } = this.#s
    const lateAt = state.machineDueAt + lateMs
    if (lateAt === Infinity || lateAt > (role.leading ? this.elapsedMs : this.clock.atMost(step.now))) return undefined
    const elapsedMs = this.sureElapsedMs
    return lateAt > elapsedMs ? undefined : elapsedMs - lateMs
  }

  /** Whether the saved time belongs to an older epoch. The first entry of a new epoch invalidates such a time. */
  get isSavedTimeObsolete(): boolean {
    return this.clock.epoch > this.#saved.epoch
  }

  /**
   * Saves the log's time periodically. No timer is needed, because the reports to the config service wake this core
   * often enough. A slightly outdated saved time does little harm: the next estimate is lower only by the clock drift
   * allowance for the extra time.
   */
  saveIfDue(): void {
    const { activity, step } = this.#s
    const { epoch } = this.clock
    const everyMs = activity.quiescent ? UPKEEP.quiescentSaveEveryMs : UPKEEP.saveEveryMs
    if (epoch === this.#saved.epoch && step.now < this.#saved.at + everyMs) return
    this.#saved = { epoch, at: step.now }
    this.save()
  }

  /** Asks the host to save the log's time, if a time has been received since this process started. */
  save(): void {
    const { clock } = this
    const { role, step } = this.#s
    if (!clock.hasNews) return
    const elapsedMs = Math.floor(role.leading ? clock.elapsed(step.now) : this.logTimes.sure)
    const commit = [role.commitIndex, role.epochAt(role.commitIndex - 1)] as const
    step.effects.push({ kind: 'keepTime', epoch: clock.epoch, elapsedMs, commit })
    this.#saveTimeline()
  }
}
