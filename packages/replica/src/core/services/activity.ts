// Whether a replica has work. quiescence.ts decides, and the parts that send periodic messages follow.
import { assert } from '@coppice/protocol'
import type { ReplicaOptions } from '../options.ts'

export class Activity {
  /** Whether the group is idle and this replica has stopped renewing its lease. */
  quiescent = false
  /**
   * Whether this replica is quiescent and sends no heartbeats. The heartbeats of the first group of its process then
   * prove its liveness.
   */
  resting = false
  readonly #mayRest: boolean

  constructor({ restAfterMs }: Pick<ReplicaOptions, 'restAfterMs'>) {
    this.#mayRest = restAfterMs !== undefined
  }

  quiesce(): void {
    assert(!this.quiescent, 'only an active replica quiesces')
    this.quiescent = true
    this.resting = this.#mayRest
  }

  wake(): void {
    this.quiescent = this.resting = false
  }
}
