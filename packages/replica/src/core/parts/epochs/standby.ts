// A standby that an operator has asked for (PROTOCOL 2.9, F1). It fetches the committed log from the members in rounds,
// and a snapshot if that log is gone. It needs only the configuration, and no member waits for it or buffers for it.
import { backoffMs, isRelocation, MAX_CURRENT_LAG_MS, roomOf } from '@coppice/protocol'
import type { Configuration, Index, Millis } from '@coppice/protocol'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { refusalOfRestored } from '../../storage/restored.ts'
import { STANDBY } from '../../tuning.ts'
import type { Fetch, Goal } from '../transfer/fetch.ts'
import type { Install } from './install.ts'
import { leastSnapshot, type Learning } from './learn.ts'

type Needs = Pick<
  Services,
  'activity' | 'disk' | 'lag' | 'log' | 'options' | 'recovered' | 'role' | 'space' | 'state' | 'step' | 'time'
>

/** The prefix of the names of the snapshots that a standby fetches. */
const SNAPSHOT_NAME = 'f'

export class Standby implements Task {
  /** Why the last round failed, until one succeeds. */
  problem: string | undefined
  readonly #s: Needs
  readonly #fetch: Fetch
  readonly #learning: Learning
  readonly #install: Install
  /** The last transfer that this part began. An attempt at a new epoch may have replaced it. */
  #goal: Goal | undefined
  #begunAt: Millis = -Infinity
  /** Whether a member has announced new entries since the last round began. */
  #hasNews = false
  #failures = 0
  #retryAt: Millis = -Infinity
  /** Whether the source must keep its log, because this replica would otherwise need one snapshot after another. */
  #needsLogKept: boolean
  /** The last write of `meta.standby` by this core. */
  #saved: { readonly at: Millis; readonly nextIndex: Index } | undefined
  /** The last time at which the copy was current. A resting group announces each entry, so its rest counts too. */
  #currentAt: Millis = -Infinity
  /** Whether the copy was current after the last step, and its group resting. */
  #isAtRest = false

  constructor(s: Needs, fetch: Fetch, learning: Learning, install: Install) {
    this.#s = s
    this.#fetch = fetch
    this.#learning = learning
    this.#install = install
    this.#needsLogKept = s.recovered.snapshotId.startsWith(`${SNAPSHOT_NAME}.`)
  }

  get isActive(): boolean {
    const { lag, role } = this.#s
    return role.follows || role.isStandby || this.#isFetching || lag.awaitedSince !== Infinity
  }

  get wakeAt(): Millis {
    return Math.min(this.#nextRoundAt, this.#s.lag.awaitedSince + STANDBY.tokenWaitMs)
  }

  /** F4: the configuration for clients while no config server has answered. M4: a clone passes on no stored address. */
  get storedConfiguration(): Configuration | undefined {
    const { options, role } = this.#s
    const stored = role.meta.standby?.configuration
    if (stored?.clusterId !== role.meta.clusterId) return undefined
    return isRelocation(stored.configServers, options.configServers, options.listHistory ?? {}) ? undefined : stored
  }

  /** F6: why this standby's copy is not current. Undefined if it is, and at any other replica. */
  get staleness(): string | undefined {
    const lagMs = this.#s.lag.ms
    if (lagMs === undefined || this.#isCurrent) return undefined
    const reason = this.problem === undefined ? '' : `, and cannot follow the log: ${this.problem}`
    return `the standby is ${Math.round(lagMs / 1_000)} s behind${reason}`
  }

  get #isCurrent(): boolean {
    return this.#s.step.now - this.#currentAt <= MAX_CURRENT_LAG_MS
  }

  onLogGrown(): void {
    this.#hasNews = true
  }

  tick(): void {
    this.#s.lag.tick()
    if (this.#s.step.now >= this.#nextRoundAt) this.#beginRound()
  }

  /** Called after each step, in which the configuration may have changed. */
  settle(): void {
    const { activity, disk, options, role, step } = this.#s
    const { configuration, meta } = role
    if (this.#isAtRest) this.#currentAt = step.now
    this.#isAtRest = activity.resting && role.follows && this.#isCurrent && !this.#isFetching && this.#failures === 0
    if (this.#isFetching && !role.follows) this.#fetch.stop()
    if (this.#isFetching) for (const id of configuration!.members) this.#fetch.alsoFrom(id)
    if (meta.standby === undefined || configuration === undefined || role.reloading) return
    const isNewer = configuration.version > meta.standby.configuration.version
    if (isNewer && configuration.standbys?.includes(options.id) !== true) disk.writeMeta({ standby: undefined })
  }

  get #isFetching(): boolean {
    return this.#goal !== undefined && this.#fetch.pursues(this.#goal)
  }

  get #nextRoundAt(): Millis {
    const { activity, lag, role } = this.#s
    if (!role.follows || this.#isFetching) return Infinity
    const pollMs = activity.resting ? STANDBY.restingPollMs : STANDBY.pollMs
    const isWanted = this.#hasNews || lag.awaitedSince !== Infinity
    const dueAt = this.#begunAt + (isWanted ? STANDBY.pauseMs : pollMs)
    return Math.max(dueAt, this.#retryAt, this.#learning.askedAt + STANDBY.yieldMs, this.#s.step.now)
  }

  #beginRound(): void {
    const { role, space, step } = this.#s
    this.#learning.stop()
    this.#install.abort()
    this.#begunAt = step.now
    this.#hasNews = false
    const refusal = refusalOfRestored(role.meta)
    if (refusal !== undefined) return this.#fail(refusal)
    if (leastSnapshot(this.#s) !== undefined) return this.#bringSnapshot()
    // The log is followed well below the watermark, because it may bring the deletes that free the space.
    const hasMemory = roomOf({ freeDiskBytes: Infinity, memory: space.memory }) >= STANDBY.minMemoryPart
    if (!space.fitsSnapshot(false) || !hasMemory) return this.#fail(`it ${space.shortage}`)
    this.#bringLog()
  }

  #bringLog(): void {
    const begunAt = this.#begunAt
    this.#begin({
      what: 'log',
      mayLoseLog: !this.#needsLogKept,
      follows: true,
      name: '',
      rebuild: false,
      done: () => this.#s.disk.whenDurable(() => this.#onCurrent(begunAt)),
      failed: (reason, detail, lineage) => {
        if (reason === 'compacted') return this.#bringSnapshot()
        const problem = reason === 'mismatch' ? this.#learning.cutBack(lineage) : detail
        if (problem !== undefined) this.#fail(problem)
      },
    })
  }

  #bringSnapshot(): void {
    const { role, space, state, step } = this.#s
    if (space.shortage !== undefined) return this.#fail(`it needs a new copy of the state, but ${space.shortage}`)
    step.event('transferBegun', { how: 'full', reason: 'standby' })
    this.#begin({
      what: 'snapshot',
      name: SNAPSHOT_NAME,
      // F4: a standby keeps serving its old state until the new one is complete.
      rebuild: !role.isStandby || state.rebuildAfter !== undefined,
      minIndex: leastSnapshot(this.#s),
      done: () => {},
      failed: (_reason, detail) => this.#fail(detail),
    })
  }

  #begin(goal: Omit<Goal, 'sources' | 'to' | 'committedOnly' | 'lineage'>): void {
    const sources = [...this.#s.role.configuration!.members]
    this.#goal = { ...goal, sources, to: Infinity, committedOnly: true, lineage: undefined }
    this.#fetch.begin(this.#goal)
  }

  /** Called when the log that the members had committed at `at` is durable here. */
  #onCurrent(at: Millis): void {
    const { lag, log, role, step, time } = this.#s
    if (!role.follows) return
    this.problem = undefined
    this.#failures = 0
    this.#needsLogKept = false
    // Tokens expire by log time, of which a standby hears only through the records.
    const epoch = role.epochAt(log.nextIndex - 1)
    if (epoch > role.meta.epoch) time.clock.receive(epoch, log.elapsedMs, step.now, role.params.drift)
    this.#saveIfDue(at)
    this.#currentAt = Math.max(this.#currentAt, at)
    lag.markCurrent(at)
  }

  #saveIfDue(at: Millis): void {
    const { activity, disk, log, role, time } = this.#s
    const [configuration, currentAtMs, saved] = [role.configuration!, time.trueTime.wallAt(at), this.#saved]
    const idleMs = activity.resting ? STANDBY.restingSaveMs : STANDBY.idleSaveMs
    const isRecent =
      saved !== undefined && at < saved.at + (saved.nextIndex === log.nextIndex ? idleMs : STANDBY.saveMs)
    if (currentAtMs === undefined || (isRecent && role.meta.standby?.configuration.version === configuration.version))
      return
    this.#saved = { at, nextIndex: log.nextIndex }
    disk.writeMeta({ standby: { currentAtMs: Math.floor(currentAtMs), configuration } })
  }

  #fail(reason: string): void {
    const { step } = this.#s
    if (reason !== this.problem) step.event('transferRefused', { reason })
    this.problem = reason
    this.#retryAt = step.now + backoffMs(this.#failures++, ...STANDBY.retryMs)
  }
}
