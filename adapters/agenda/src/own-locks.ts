// The locks that this worker has taken. Agenda identifies a lock by its `lockedAt`, and a worker may change or remove only
// its own lock. This file supplies the value where Agenda passes none, or one that may never have been stored.
import type { JobParameters } from 'agenda'
import { isSet } from './records.ts'

/** Agenda does not report the locks that expire in its queue, so the oldest entries are dropped. */
const MAX_LOCKS = 100_000

type Locked = Pick<JobParameters, '_id' | 'lockedAt'>

export class OwnLocks {
  /** For each job, the values of `lockedAt` that the store may have for this worker's lock. The last one is the newest. */
  readonly #times = new Map<string, readonly number[]>()

  /** Records the job as this worker has stored it, with or without a lock. */
  stored({ _id, lockedAt }: Locked): void {
    this.#times.delete(_id!)
    if (isSet(lockedAt)) this.#times.set(_id!, [Number(lockedAt)])
    if (this.#times.size > MAX_LOCKS) this.#times.delete(this.#times.keys().next().value!)
  }

  /** Records a renewal that has failed. Agenda expects its `lockedAt` from now on, whether or not it was stored. */
  mayHaveStored({ _id, lockedAt }: Locked, expected: Date): void {
    const times = this.#times.get(_id!)
    if (isSet(lockedAt) && times?.at(-1) === Number(expected)) this.#times.set(_id!, [...times, Number(lockedAt)])
  }

  /**
   * Whether the stored job still has the caller's lock. That is the lock from `expected`, or else this worker's latest
   * lock of the job. A caller that has neither, such as an administrator, may change any lock.
   */
  holds({ _id, lockedAt }: Locked, expected?: Date | null): boolean {
    const own = this.#times.get(_id!)
    const times = !isSet(expected) || own?.at(-1) === Number(expected) ? own : [Number(expected)]
    return times === undefined || (isSet(lockedAt) && times.includes(Number(lockedAt)))
  }
}
