// Moves the large values that a state has in memory to the value files, while the replica serves (PROTOCOL 7 V5). They
// come from the store of an earlier release, or from the time before the files were in use. Nothing durable refers to
// the new copies until the next snapshot, so after a crash the conversion simply begins again.
import type { Millis } from '@coppice/protocol'
import type { ValueCursor } from '../../journal/values/ports.ts'
import type { ValueStore } from '../../journal/values/value-store.ts'
import { BulkPace } from '../../services/bulk-pace.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { SNAPSHOT, VALUES } from '../../tuning.ts'
import type { Snapshots } from '../snapshots/snapshots.ts'

type Needs = Pick<
  Services,
  'commits' | 'due' | 'options' | 'recovered' | 'role' | 'rules' | 'scheduler' | 'space' | 'state' | 'step'
>

interface Pass {
  readonly pace: BulkPace
  readonly bytes: number
  cursor: ValueCursor
}

export class ValueConversion implements Task {
  wakeAt: Millis = Infinity
  readonly #s: Needs
  readonly #snapshots: Snapshots
  #pass: Pass | undefined
  #failure: string | undefined

  constructor(s: Needs, snapshots: Snapshots) {
    this.#s = s
    this.#snapshots = snapshots
  }

  get isActive(): boolean {
    return this.wakeAt !== Infinity
  }

  /** `freeDiskBytes` excludes any space that the store could give up. */
  onHealth(freeDiskBytes: number): void {
    const { commits, recovered, space, step } = this.#s
    const { values } = recovered.changes
    if (values === undefined) return
    values.freeDiskBytes = space.diskRefusal === undefined ? freeDiskBytes : 0
    values.allowCache(space.historyGrowthBytes > 0)
    const { failure } = values.writer
    if (failure !== undefined && this.#failure === undefined) step.event('valuesNotWritten', { reason: failure })
    this.#failure = failure
    values.writer.flush()
    if (this.#pass !== undefined || values.residentBytes === 0 || !values.accepts()) return
    this.#pass = { pace: new BulkPace(step.now, commits.totals), bytes: values.residentBytes, cursor: undefined }
    this.#continueAt(step.now)
  }

  tick(): void {
    const { due, recovered, step } = this.#s
    if (step.now < this.wakeAt) return
    this.wakeAt = Infinity
    due.between(() => this.#move(recovered.changes.values!, this.#pass!))
  }

  #move(values: ValueStore, pass: Pass): void {
    const { options, role, rules, state, step } = this.#s
    if (role.reloading || state.stateless) return
    // V4: a snapshot names only values that are older than it.
    if (this.#snapshots.isRunning || values.freeDiskBytes < VALUES.reservedBytes)
      return this.#continueAt(step.now + VALUES.waitMs)
    if (values.writer.pendingBytes > VALUES.maxPendingBytes) return values.writer.sync(() => this.#continueAt(step.now))
    const before = values.residentBytes
    pass.cursor = rules.journalUser!.values!.move(pass.cursor)
    pass.pace.spend(step.now, before - values.residentBytes)
    if (pass.cursor !== undefined) return this.#continueAt(pass.pace.dueAt)
    this.#pass = undefined
    step.event('valuesMoved', { bytes: pass.bytes })
    const movedBytes = Math.min(pass.bytes, this.#snapshots.stateBytes)
    if (movedBytes > SNAPSHOT.earlyFraction * options.snapshotEveryBytes) this.#snapshots.demand('movedValues')
  }

  #continueAt(time: Millis): void {
    this.wakeAt = Math.max(time, this.#s.step.now + 1)
    this.#s.scheduler.activate(this)
  }
}
