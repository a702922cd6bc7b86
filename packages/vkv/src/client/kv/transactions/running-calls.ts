// Keeps a transaction from committing a part of what its function has asked for. A call that nothing awaits is waited for, and
// its error fails the transaction. A callback that outlives the function, as in `forEach(async …)`, could do anything later,
// so it fails the transaction too.
import type { Clock, CoppiceError } from '@coppice/protocol'
import { WatchedPromise } from '../../calls/watched-promise.ts'
import { invalid } from '../../values/codecs.ts'

/** The calls of one run of the function. */
export class RunningCalls {
  #state: 'running' | 'returned' | 'ended' = 'running'
  readonly #running = new Set<Promise<void>>()
  readonly #failed: { readonly call: WatchedPromise<unknown>; readonly error: unknown }[] = []
  /** The error for the first sign of a callback that has outlived the function. */
  #outlived: CoppiceError | undefined

  get isOutlived(): boolean {
    return this.#outlived !== undefined
  }

  /** Called at the start of each call. Throws after the run. */
  admit(what: string): void {
    if (this.#state === 'running') return
    if (this.#state === 'returned') this.#noteOutlived(what)
    // The transaction has reported the mistake, and an error in such a callback would end the process.
    else if (!this.isOutlived)
      throw invalid(
        `transact: the function has ended before a callback called t.${what}, and its earlier writes may be committed without that call; await the callback, and replace forEach(async …) with for…of or Promise.all`,
      )
  }

  /** Starts an asynchronous call. */
  start<T>(what: string, work: () => Promise<T>): Promise<T> {
    if (this.#state === 'ended') return Promise.try(() => (this.admit(what), work()))
    this.admit(what)
    const { promise, resolve, reject } = WatchedPromise.withResolvers<T>()
    const call = promise as WatchedPromise<T>
    const end = (): void => {
      this.#running.delete(running)
      if (this.#state === 'returned' && call.isAwaited) this.#noteOutlived(what)
    }
    const running: Promise<void> = work().then(
      (value) => {
        end()
        resolve(value)
      },
      (error: unknown) => {
        end()
        this.#failed.push({ call, error })
        call.silence()
        reject(error)
      },
    )
    this.#running.add(running)
    return call
  }

  /** Runs the function, and waits for its calls. */
  async run<T>(f: () => T | Promise<T>, clock: Clock): Promise<T> {
    const result = await f()
    if (this.#state === 'running') this.#state = 'returned'
    if (this.#running.size > 0) await Promise.all(this.#running)
    // A callback that waits for no input or timer shows itself by then.
    await new Promise<void>((resolve) => clock.endOfTurn(resolve))
    if (this.#outlived !== undefined) throw this.#outlived
    const unheard = this.#failed.find(({ call }) => !call.isAwaited)
    if (unheard !== undefined) throw unheard.error
    this.end()
    return result
  }

  end(): void {
    this.#state = 'ended'
  }

  #noteOutlived(what: string): void {
    this.#outlived ??= invalid(
      `transact: the function has returned before a callback that uses t.${what}, so nothing was written; await the callback, and replace forEach(async …) with for…of or Promise.all`,
    )
  }
}
