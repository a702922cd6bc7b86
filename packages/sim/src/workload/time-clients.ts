// Clients that ask what time it is (PROTOCOL 3): true time lies in each answer, and `earliest` is never
// less than what anybody was told before the question.
import type { Clerk } from '@coppice/clerk/core'
import { WALL_AT_START_MS } from '../kernel/clock.js'
import { check } from '../kernel/violation.js'
import { outcomeOf } from './calls.js'
import type { ClientTasks } from './client-tasks.js'

const TIMEOUT_MS = 5_000
/** A clerk never tells less than it did itself: only one that asks seldom shows what the servers do. */
const PAUSES_MS = [30, 600]

export class TimeClients {
  readonly #tasks: ClientTasks
  /** The latest `earliest` that anybody was told. */
  #earliest = 0
  /** Answers that were judged. */
  told = 0

  constructor(tasks: ClientTasks) {
    this.#tasks = tasks
  }

  start(): void {
    for (const pauseMs of PAUSES_MS) {
      const { host, clerk } = this.#tasks.connect(`time${pauseMs}`)
      this.#tasks.run(host, async () => {
        while (!this.#tasks.stopping) {
          await this.ask(clerk).catch(outcomeOf)
          await host.sleep(host.random.exponential(pauseMs))
        }
      })
    }
  }

  async ask(clerk: Clerk): Promise<void> {
    const before = this.#earliest
    const { earliest, latest } = await clerk.time({ timeoutMs: TIMEOUT_MS })
    const now = WALL_AT_START_MS + this.#tasks.cluster.kernel.now
    check(earliest >= before, 'time', () => `earliest goes back by ${before - earliest} ms`)
    check(earliest <= now, 'time', () => `earliest is ${earliest - now} ms ahead of true time`)
    check(now <= latest, 'time', () => `latest is ${now - latest} ms behind true time`)
    this.#earliest = Math.max(this.#earliest, earliest)
    this.told++
  }
}
