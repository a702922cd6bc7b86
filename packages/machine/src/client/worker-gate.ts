// Lets one effect run alone among all workers of a process, so that a crash can be blamed on it (core/work/leases.ts).

/** Makes a worker look for effects. It also identifies the worker. */
type Poll = () => void
type Activity = 'handler' | 'request'

export class WorkerGate {
  /** Identifies the process to the groups. The first worker draws it. */
  id: number | undefined
  /** The running handlers, and the requests that may bring more. */
  readonly #active = { handler: 0, request: 0 }
  /** The worker for which the others take no effects. */
  #owner: Poll | undefined
  #isRunning = false
  readonly #paused = new Set<Poll>()

  /** Whether the worker may take effects now. If not, it is polled when it may. */
  admits(worker: Poll): boolean {
    if (this.#owner === undefined || (this.#owner === worker && !this.#isRunning)) return true
    this.#paused.add(worker)
    return false
  }

  /** Whether an effect that the worker takes now would run alone. */
  isAlone(worker: Poll): boolean {
    return this.#owner === worker && this.isIdle && this.#active.request === 0
  }

  /** Whether no handler runs. */
  get isIdle(): boolean {
    return this.#active.handler === 0
  }

  begin(activity: Activity): void {
    this.#active[activity]++
  }

  end(activity: Activity): void {
    this.#active[activity]--
    if (this.isIdle && this.#active.request === 0) this.#owner?.()
  }

  /** Pauses the other workers, and polls this one when their handlers have ended. The first to ask wins. */
  reserve(worker: Poll): void {
    this.#owner ??= worker
  }

  /** Ends the worker's reservation, unless its effect is running. */
  cancel(worker: Poll): void {
    if (this.#owner !== worker || this.#isRunning) return
    this.#owner = undefined
    const paused = [...this.#paused]
    this.#paused.clear()
    for (const poll of paused) poll()
  }

  /** Pauses all workers until `until` resolves. */
  async run(worker: Poll, until: Promise<unknown>): Promise<void> {
    this.#isRunning = true
    await until
    this.#isRunning = false
    this.cancel(worker)
  }
}
