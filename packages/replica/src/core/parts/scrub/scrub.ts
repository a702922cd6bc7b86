// Finds damage before the data is needed (PROTOCOL 7 V6). A pass reads the whole store. It is usually spread over up to a
// day, in a short burst every minute. It is urgent if `verify` waits for it, or if any damage has been found.
import { GENESIS_NEXT, type Millis, type ScrubReport, type StatusCondition } from '@coppice/protocol'
import type { FileDamage, ScrubProgress } from '../../journal/scrub-ports.ts'
import { BulkPace } from '../../services/bulk-pace.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { HISTORY, SCRUB } from '../../tuning.ts'
import type { Backfill } from '../history/backfill.ts'
import type { BlockFetcher } from '../history/block-fetcher.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'
import { BlockRepair } from './block-repair.ts'
import { Checks, FIRST_PIECE, type CheckNeeds } from './checks.ts'
import { Routine, type Steps } from './routine.ts'
import { ValueRepair } from './value-repair.ts'

type Needs = CheckNeeds & Pick<Services, 'commits' | 'disk' | 'options' | 'scheduler'>

export class Scrub implements Task {
  /** The wall-clock time at which the last complete pass ended. */
  endedAt: Millis | undefined
  readonly #s: Needs
  readonly #snapshots: Snapshots
  readonly #backfill: Backfill
  readonly #values: ValueRepair
  readonly #blocks: BlockRepair
  readonly #routine: Routine
  /** The checks of the pass in progress. */
  #checks: Checks | undefined
  /** When the newest pass began. A pass that an earlier core began does not count. */
  #begunAt: Millis = -Infinity
  /** The last complete pass of this core. */
  #last = { begunAt: -Infinity, damaged: 0 }
  /** The time at which an urgent pass is due. */
  #urgentAt: Millis = Infinity
  /** Damaged values cause no further pass before this time, so that replicas do not keep each other reading. */
  #calmUntil: Millis = -Infinity

  constructor(s: Needs, fetcher: BlockFetcher, snapshots: Snapshots, backfill: Backfill) {
    const activate = (): void => s.scheduler.activate(this)
    this.#s = s
    this.#snapshots = snapshots
    this.#backfill = backfill
    this.#values = new ValueRepair(s, fetcher, snapshots, activate, () => this.#onValueDamaged())
    this.#blocks = new BlockRepair(s, fetcher, activate)
    this.#routine = new Routine(this.#run(), activate)
    if (s.options.scrub === undefined) return
    this.endedAt = s.options.scrub.progress.endedAt
    this.#routine.wakeAt = s.step.now + Math.max(SCRUB.startMs, this.#firstRestMs(s.options.scrub.progress))
  }

  get isActive(): boolean {
    return this.wakeAt !== Infinity
  }

  get wakeAt(): Millis {
    if (this.#s.role.reloading) return Infinity
    return Math.min(this.#routine.wakeAt, this.#values.routine.wakeAt, this.#blocks.routine.wakeAt)
  }

  tick(): void {
    const { now } = this.#s.step
    this.#routine.tick(now)
    this.#values.routine.tick(now)
    this.#blocks.routine.tick(now)
  }

  onFileDamaged({ reason, values, isRestored = false }: FileDamage): void {
    const { counts, step } = this.#s
    step.event('storeDamaged', { reason })
    if (isRestored) counts.repairs.store++
    if (values !== undefined) this.#values.verify(values)
    this.#requestPass(step.now)
  }

  /** Describes the damage that has not been repaired. */
  conditions(mayNameKeys: boolean): StatusCondition[] {
    const { id } = this.#s.options
    const conditions: StatusCondition[] = []
    const loss = this.#values.describeLoss(mayNameKeys)
    if (loss !== undefined) conditions.push({ code: 'values-lost', message: `${id} has ${loss}` })
    const damagedPart = this.#snapshots.isDemanded('damagedLog') ? 'log' : 'snapshot'
    if (this.#snapshots.isDemanded('damagedLog', 'damagedSnapshot'))
      conditions.push({ code: 'store-damaged', message: `the ${damagedPart} of ${id} is damaged` })
    const lost = this.#s.recovered.changes.blocks.findLast(({ isLost }) => isLost)
    if (lost !== undefined) {
      const message = `${id} has damaged history before version ${lost.lastIndex + 1} that no other server could supply`
      conditions.push({ code: 'history-damaged', message, index: lost.lastIndex + 1 })
    }
    return conditions
  }

  /**
   * Reports on a pass that began at the wall-clock time `asked` or later, and starts one if necessary. A first request
   * passes 0, which means now.
   */
  report(asked: Millis, mayNameKeys: boolean): ScrubReport | undefined {
    const { counts, options, recovered, step } = this.#s
    if (options.scrub === undefined) return undefined
    const since = Math.min(asked || Infinity, this.#wallOf(step.now))
    if (this.#wallOf(this.#begunAt) < since) this.#requestPass(step.now)
    else if (this.#checks?.isUrgent === false) this.#hurry(this.#checks)
    const isRead = this.#wallOf(this.#last.begunAt) >= since
    const { value, history, store } = counts.repairs
    return {
      since,
      state: !isRead ? 'reading' : this.#isRepairing ? 'repairing' : 'done',
      progress: counts.scrubbedBytes + recovered.changes.missingBytes,
      damaged: isRead ? this.#last.damaged : 0,
      repairs: value + history + store,
      problems: this.conditions(mayNameKeys).map(({ message }) => message),
    }
  }

  /** Any copy of the history counts, because a restarted replica cannot tell a truncated journal from an unfinished copy. */
  get #isRepairing(): boolean {
    const snapshots = this.#snapshots
    const awaitsSnapshot =
      snapshots.isDemanded('repairedValues', 'damagedLog', 'damagedSnapshot') && snapshots.isPossible
    return this.#values.isBusy || this.#blocks.isBusy || this.#backfill.isActive || awaitsSnapshot
  }

  #wallOf(time: Millis): Millis {
    return Math.floor(time + this.#s.options.scrub!.wallOffsetMs)
  }

  #firstRestMs({ pass, endedAt }: ScrubProgress): Millis {
    if (pass !== undefined) return 0
    if (endedAt === undefined) return this.#s.log.nextIndex === GENESIS_NEXT ? SCRUB.restMs : 0
    const agoMs = this.#wallOf(this.#s.step.now) - endedAt
    // A clock that was ahead must not postpone the next pass.
    return agoMs < -SCRUB.burstEveryMs ? 0 : SCRUB.restMs - agoMs
  }

  /** Damage seldom hits one value alone, and the history usually names the same value. */
  #onValueDamaged(): void {
    if (this.#checks?.isUrgent !== true) this.#requestPass(Math.max(this.#s.step.now, this.#calmUntil))
  }

  #requestPass(at: Millis): void {
    if (this.#s.options.scrub === undefined) return
    this.#urgentAt = Math.min(this.#urgentAt, at)
    if (this.#checks?.isUrgent !== true) this.#routine.wakeBy(at)
  }

  #hurry(checks: Checks): void {
    checks.isUrgent = true
    this.#routine.wakeBy(this.#s.step.now)
  }

  *#run(): Steps {
    const { options, step } = this.#s
    const { pass } = options.scrub!.progress
    if (pass !== undefined) yield* this.#runPass(pass)
    for (let isFirst = pass === undefined; ; isFirst = false) {
      if (!isFirst) yield* this.#rest(SCRUB.restMs)
      const isUrgent = this.#urgentAt !== Infinity
      this.#urgentAt = Infinity
      this.#begunAt = step.now
      yield* this.#runPass({ cursor: FIRST_PIECE, isUrgent })
    }
  }

  /** A slow pass ends early when an urgent one is due. An urgent pass is always completed. */
  *#runPass(pass: NonNullable<ScrubProgress['pass']>): Steps {
    const { commits, counts, step } = this.#s
    const checks = new Checks(this.#s, this.#snapshots, pass.isUrgent)
    this.#checks = checks
    const pace = new BulkPace(step.now, commits.totals)
    let { cursor } = pass
    let burstBytes = 0
    let savedAt = -Infinity
    while (checks.isUrgent || step.now < this.#urgentAt) {
      const before = checks.bytes
      const next = yield* checks.check(cursor)
      counts.scrubbedBytes += checks.bytes - before
      if (next === undefined) return this.#endPass(checks)
      cursor = next
      const cost = Math.max(checks.bytes - before, SCRUB.minPieceBytes)
      burstBytes += cost
      pace.spend(step.now, cost * HISTORY.verifiedPart)
      const endsBurst = !checks.isUrgent && burstBytes >= this.#burstBytes
      if (endsBurst || step.now >= savedAt + SCRUB.saveEveryMs) {
        this.#save({ pass: { cursor, isUrgent: checks.isUrgent } })
        savedAt = step.now
      }
      if (endsBurst) {
        yield* this.#rest(SCRUB.burstEveryMs)
        burstBytes = 0
        savedAt = step.now
      } else yield* this.#routine.sleepUntil(Math.max(step.now + 1, pace.dueAt))
    }
    this.#checks = undefined
  }

  #endPass({ damaged }: Checks): void {
    const { now } = this.#s.step
    this.#checks = undefined
    this.#last = { begunAt: this.#begunAt, damaged }
    if (damaged > 0) this.#calmUntil = now + SCRUB.burstEveryMs
    this.endedAt = this.#wallOf(now)
    this.#save({ endedAt: this.endedAt, pass: undefined })
  }

  get #burstBytes(): number {
    const { log, recovered } = this.#s
    const { start, end } = recovered.changes
    const storeBytes = log.bytesKept + log.snapshotBytes + end - start
    return Math.max(SCRUB.minBurstBytes, (storeBytes * SCRUB.burstEveryMs) / SCRUB.passMs)
  }

  #rest(ms: Millis): Steps {
    const { now } = this.#s.step
    return this.#routine.sleepUntil(Math.max(now, Math.min(now + ms, this.#urgentAt)))
  }

  #save(progress: ScrubProgress): void {
    this.#s.recovered.journalIo.request({ op: 'saveScrub', progress })
  }
}
