// The main loop of a run: simulated time, the event queue, and the draining of client promises between events.
//
// Clients and production's store are async code, and a whole run happens inside one macrotask. After an event that involved a client, the loop
// drains the clients' promises by awaiting a fixed number of microtasks, called hops. A continuation that needs more
// hops runs at the next drain, which is still deterministic. No other code in the process (timers, the test runner) can
// run in between, so Date.now and Math.random can safely be made to throw during the run.
import { EventQueue } from './event-queue.ts'
import type { Scheduled } from './event-queue.ts'
import { check } from './violation.ts'

/**
 * The number of microtasks (hops) that the simulator awaits to let the clients' promises settle. The longest measured
 * await chain has 22, and occurs when a page of a range is read after a pause. A chain that is longer than HOPS would
 * stall until its client's next event. A higher number only costs time.
 */
const HOPS = 32
/**
 * The maximum number of events in a run. MAX_DRAINS limits how often the clients' promises are drained after one event.
 * Exceeding either limit indicates a livelock (I10).
 */
const MAX_STEPS = 500_000
const MAX_DRAINS = 1_000

export class Kernel {
  /** The true time, in ms since the run began. No simulated process can read it. */
  now = 0
  /** The number of events executed so far. Reports call this the "step". */
  steps = 0
  readonly #queue = new EventQueue()
  #clientsTouched = false
  #turn: (() => void)[] = []

  at(time: number, run: () => void): Scheduled {
    return this.#queue.push(Math.max(time, this.now), run)
  }

  after(delayMs: number, run: () => void): Scheduled {
    return this.#queue.push(this.now + Math.max(0, delayMs), run)
  }

  /**
   * Records that the current event delivered something to client code. The clients' promises are then allowed to settle
   * before the next event.
   */
  touchClients(): void {
    this.#clientsTouched = true
  }

  /**
   * Schedules an end-of-turn callback of client code. The callback runs after the clients' promises have settled, and
   * before the next event.
   */
  endOfTurn(run: () => void): void {
    this.#clientsTouched = true
    this.#turn.push(run)
  }

  /** Runs events until `done` returns true or the time passes `until`. */
  async run(until: number, done: () => boolean): Promise<void> {
    await this.#drain()
    for (;;) {
      const event = this.#queue.pop()
      if (event === undefined) return
      if (event.time > until) {
        this.#queue.push(event.time, event.run)
        this.now = until
        return
      }
      this.now = event.time
      this.steps++
      check(this.steps < MAX_STEPS, 'I10', () => `${MAX_STEPS} steps and no end: something turns in a circle`)
      event.run()
      if (this.#clientsTouched) await this.#drain()
      if (done()) return
    }
  }

  async #drain(): Promise<void> {
    let drains = 0
    do {
      check(drains++ < MAX_DRAINS, 'I10', () => 'a client turns in a circle within one moment')
      this.#clientsTouched = false
      for (let i = 0; i < HOPS; i++) await undefined
      const turn = this.#turn
      if (turn.length > 0) {
        this.#turn = []
        for (const run of turn) run()
      }
    } while (this.#clientsTouched)
  }
}
