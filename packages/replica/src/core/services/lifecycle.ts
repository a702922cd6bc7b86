// The two endings that involve the role, the log's time and the disk together: a primary stops leading, and a core asks
// to be replaced (PROTOCOL 2, 7).
import type { Rebuilt } from '../stored.ts'
import type { Services } from './services.ts'

type Needs = Pick<Services, 'disk' | 'log' | 'role' | 'state' | 'step' | 'time'>

export class Lifecycle {
  readonly #s: Needs

  constructor(s: Needs) {
    this.#s = s
  }

  /** Gives up the primary role. The log's time continues from the last value that this replica had as primary. */
  stopLeading(): void {
    const { log, role, step, time } = this.#s
    if (role.leading) time.clock.follow(role.meta.epoch, log.elapsedMs, step.now)
    role.stepDown()
  }

  /**
   * Stops this core, and asks the host for a new one once the outstanding writes are durable. `rebuilt` is the already
   * loaded state of the snapshot that will then be on the disk.
   */
  reloadWhenDurable(rebuilt?: Rebuilt): void {
    const { disk, role, step, time } = this.#s
    this.stopLeading()
    role.beginReloading()
    time.save()
    const reload = rebuilt === undefined ? ({ kind: 'reload' } as const) : ({ kind: 'reload', rebuilt } as const)
    disk.whenDurable(() => step.effects.push(reload))
  }

  /**
   * Must be called before the state is used. If the state was discarded, asks the host to replace this core with one
   * that is built from the disk, and returns true. The caller must then not use the state.
   */
  recallState(): boolean {
    const { role, state } = this.#s
    if (state.stateless && !role.reloading) this.reloadWhenDurable()
    return state.stateless
  }
}
