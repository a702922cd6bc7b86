// The running `@Locked` and `@CronOnce` methods of one application, for which its shutdown waits.
import { AsyncLocalStorage } from 'node:async_hooks'
import { CoppiceError } from '@coppice/vkv'
import { nextTurn } from './real-timers.ts'

/** The injection token of the application's `RunningMethods`. */
export const RUNNING: unique symbol = Symbol.for('coppice running methods')

export class RunningMethods {
  /** Tells an instance from a mock. `instanceof` would fail between the ESM and the CommonJS build. */
  readonly token: symbol = RUNNING
  readonly #calls = new Set<Promise<unknown>>()
  /** Marks the work that may call methods while others are refused. */
  readonly #admitted = new AsyncLocalStorage<{ isRunning: boolean }>()
  #state: 'open' | 'waiting' | 'refusing' = 'open'

  async run<T>(work: () => Promise<T> | T): Promise<T> {
    if (this.#state === 'refusing' && !this.#admitted.getStore()?.isRunning) {
      // A caller that retries in a loop must not starve the running methods.
      await nextTurn()
      const message = 'the method was not started, because the application is shutting down'
      throw new CoppiceError(message, { code: 'CLOSED', outcome: 'not-applied' })
    }
    const result = Promise.resolve(this.#state === 'open' ? work() : this.admit(work))
    this.#calls.add(result)
    try {
      return await result
    } finally {
      this.#calls.delete(result)
    }
  }

  /** Runs work whose calls of methods are never refused. */
  async admit<T>(work: () => Promise<T> | T): Promise<T> {
    const mark = { isRunning: true }
    try {
      return await this.#admitted.run(mark, work)
    } finally {
      mark.isRunning = false
    }
  }

  /**
   * Waits as a drain does. New calls are admitted until the running ones have ended, because those may need them. From
   * then on, only admitted work can call a method, if `refuses` is true.
   */
  async finish(refuses: boolean): Promise<void> {
    if (this.#state === 'open') {
      this.#state = 'waiting'
      await Promise.allSettled(this.#calls)
    }
    if (refuses) this.#state = 'refusing'
    await Promise.allSettled(this.#calls)
  }
}
