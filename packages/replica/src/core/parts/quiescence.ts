// An idle group quiesces (PROTOCOL 2): its replicas stop renewing their leases until the next request. The replicas of
// an additional group send a last report and then nothing at all. The replicas of a process's first group keep sending
// a slow heartbeat, which proves liveness for all groups of the process.
import type { Index, Millis } from '@coppice/protocol'
import type { ReplicaInput } from '../io.ts'
import type { StatusLease } from './health/status-lease.ts'
import type { Reporter } from './health/report.ts'
import type { Task } from '../services/scheduler.ts'
import type { Services } from '../services/services.ts'
import type { Watches } from './watches/watches.ts'
import type { Replication } from './writes/replication.ts'

type Needs = Pick<
  Services,
  'activity' | 'disk' | 'log' | 'options' | 'recovered' | 'role' | 'space' | 'step' | 'versions'
>

/** The messages that servers exchange even when there is no work to do. They do not wake a replica. */
const IDLE_MESSAGES: ReadonlySet<string> = new Set([
  'grant',
  'answer',
  'heartbeat',
  'commit',
  'appendAck',
  'measure',
  'probe',
  'timeline',
])

export class Quiescence implements Task {
  readonly isActive = true
  readonly #s: Needs
  readonly #replication: Replication
  readonly #watches: Watches
  readonly #reporter: Reporter
  readonly #statusLease: StatusLease
  readonly #afterMs: Millis
  #checkAt: Millis
  /** The end of the log and the configuration's version after the previous step. */
  #nextIndex: Index
  #version = 0

  constructor(s: Needs, replication: Replication, watches: Watches, reporter: Reporter, statusLease: StatusLease) {
    this.#s = s
    this.#replication = replication
    this.#watches = watches
    this.#reporter = reporter
    this.#statusLease = statusLease
    this.#afterMs = s.options.restAfterMs ?? s.options.idleAfterMs ?? Infinity
    this.#checkAt = s.step.now + this.#afterMs
    this.#nextIndex = s.log.nextIndex
  }

  get wakeAt(): Millis {
    if (this.#s.activity.quiescent || this.#s.role.reloading) return Infinity
    return this.#checkAt
  }

  /** Called before an input is processed. */
  onInput(input: ReplicaInput): void {
    switch (input.kind) {
      case 'message': {
        const m = input.message
        // The rounds of a standby wake nobody unless they bring entries (F1).
        const isRound = m.kind === 'fetchLog' ? m.follows === true : m.kind === 'logChunk' && this.#s.role.follows
        if (!isRound && !IDLE_MESSAGES.has(m.kind)) this.#wake()
        return
      }
      case 'client':
      case 'caller':
      case 'clientGone':
      case 'leave':
      case 'snapshotWanted':
        return this.#wake()
    }
  }

  /** Called after each step. A timer may have added an entry, or a config server may have sent a new configuration. */
  settle(): void {
    const { log } = this.#s
    const { configuration } = this.#s.role
    const version = configuration?.version ?? 0
    if (this.#s.activity.resting && this.#lacksSpace) this.#wake()
    if (log.nextIndex === this.#nextIndex && version === this.#version) return
    this.#nextIndex = log.nextIndex
    this.#version = version
    this.#wake()
  }

  tick(): void {
    const s = this.#s
    if (s.activity.quiescent || s.role.reloading || s.step.now < this.#checkAt) return
    this.#checkAt = s.step.now + this.#afterMs
    if (!this.#isIdle) return
    s.activity.quiesce()
    this.#reporter.soon()
  }

  #wake(): void {
    const s = this.#s
    this.#checkAt = s.step.now + this.#afterMs
    if (!s.activity.quiescent) return
    s.activity.wake()
    this.#statusLease.expect()
    this.#reporter.soon()
  }

  get #lacksSpace(): boolean {
    const { shortage, ofGroup } = this.#s.space
    return shortage !== undefined || ofGroup !== undefined
  }

  /** Whether every member has the whole log and knows that it is committed, and no client is waiting. */
  get #isIdle(): boolean {
    const s = this.#s
    const { nextIndex } = s.log
    const { configuration } = s.role
    // A group that has no members yet is about to start, so it is not idle.
    if (configuration === undefined || configuration.members.length === 0) return false
    if (s.role.leaving || s.role.drain !== undefined) return false
    // R4: only reports and their answers end a shortage of space.
    if (s.options.restAfterMs !== undefined && this.#lacksSpace) return false
    // A spare is idle once it has left its last epoch.
    if (!configuration.members.includes(s.options.id)) return !s.role.activated
    if (!s.role.running || configuration.epoch !== s.role.meta.epoch) return false
    if (s.role.commitIndex < nextIndex || s.disk.durableIndex < nextIndex || this.#watches.hasChangesToSend)
      return false
    // A replica that sends no reports would not notice that it is cut off, and could not redirect its watchers.
    if (this.#watches.size > 0 && s.options.restAfterMs !== undefined) return false
    // Nor would the config leader learn that it has completed its history.
    if (s.options.restAfterMs !== undefined && s.recovered.changes.missingBytes > 0) return false
    return s.role.leading ? this.#replication.isIdle && s.versions.next === undefined : s.role.acceptedByPrimary
  }
}
