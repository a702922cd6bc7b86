// Clients that ask for the time (PROTOCOL 3). True time must lie within each answer, and `earliest` must never be less
// than in any answer that was received before the request.
import type { Clerk } from '@coppice/clerk/core'
import { WALL_AT_START_MS } from '../kernel/clock.ts'
import { check } from '../kernel/violation.ts'
import { outcomeOf } from './calls.ts'
import type { ClientTasks } from './client-tasks.ts'

const TIMEOUT_MS = 5_000
/**
 * The mean pause between two requests for the time, in ms, for each of two clients. The client library never returns an
 * earlier time than it has returned before, which can hide a server's error. Only the client that asks rarely exposes
 * such an error.
 */
const PAUSES_MS = [30, 600]

export class TimeClients {
  readonly #tasks: ClientTasks
  /** The highest `earliest` that any client has received. */
  #earliest = 0
  /** The number of answers that were checked. */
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
