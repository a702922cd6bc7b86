// Starts a worker's attempts in the order of their claims, even if some must read their payloads first. It lets the event
// loop turn between handlers that compute, so that the worker's renewals get through.
import { sleepOn, type Clock } from '@coppice/protocol'

/** Quick handlers share a turn for this long, so that their outcomes share a request. */
const TURN_MS = 5
/** Handlers that wait for something together may then compute together, so only this many begin to wait in one turn. */
const TURN_HANDLERS = 25

interface Waiting {
  /** Undefined once the attempt can start. */
  reading: Promise<void> | undefined
  start(): void
}

export class Starter {
  readonly #clock: Clock
  readonly #attempts: ReadonlySet<unknown>
  readonly #waiting: Waiting[] = []
  #isRunning = false

  /** `attempts` holds those that have not ended. */
  constructor(clock: Clock, attempts: ReadonlySet<unknown>) {
    this.#clock = clock
    this.#attempts = attempts
  }

  get unstarted(): number {
    return this.#waiting.length
  }

  /** `payload` must not reject, and `start` must not throw. */
  add(payload: Uint8Array | Promise<Uint8Array | undefined>, start: (payload: Uint8Array | undefined) => void): void {
    let bytes = payload instanceof Promise ? undefined : payload
    const next: Waiting = { reading: undefined, start: () => start(bytes) }
    if (payload instanceof Promise)
      next.reading = payload.then((read) => {
        bytes = read
        next.reading = undefined
      })
    this.#waiting.push(next)
    if (!this.#isRunning) void this.#run()
  }

  async #run(): Promise<void> {
    const [clock, waiting] = [this.#clock, this.#waiting]
    this.#isRunning = true
    const running = (): number => this.#attempts.size - waiting.length
    for (let [busyMs, before] = [0, running()]; waiting.length > 0;) {
      if (busyMs > TURN_MS || running() - before >= TURN_HANDLERS) {
        await sleepOn(clock, 0)
        busyMs = 0
        before = running()
      }
      if (waiting[0]!.reading !== undefined) await waiting[0]!.reading
      const startedAt = clock.now()
      waiting.shift()!.start()
      // An async handler may compute only after its first await.
      await Promise.resolve()
      busyMs += clock.now() - startedAt
    }
    this.#isRunning = false
  }
}
