// One additional group in this process. A failure stops only this group, which is then restarted, while the other
// groups continue.
import { backoffMs } from '@coppice/protocol'
import type { GroupName } from '@coppice/protocol'
import { clearTimeout, monotonicMs, setTimeout, type Timer } from '@coppice/runtime'
import type { HostedServer, Logger } from '@coppice/runtime/server'

const FIRST_PAUSE_MS = 1_000
const MAX_PAUSE_MS = 60_000

export class HostedGroup {
  readonly group: GroupName
  /** The reason why the group is not running, or undefined if it is. */
  problem: string | undefined = 'it is being started'
  readonly #start: (ended: AbortSignal) => Promise<HostedServer>
  readonly #logger: Logger
  #running: HostedServer | undefined
  #pauseMs = FIRST_PAUSE_MS
  #timer: Timer | undefined
  readonly #ended = new AbortController()
  #starting: Promise<void> = Promise.resolve()

  /** `start` gives up when its signal is aborted. `logger` is the process's logger. */
  constructor(group: GroupName, start: (ended: AbortSignal) => Promise<HostedServer>, logger: Logger) {
    this.group = group
    this.#start = start
    this.#logger = logger
  }

  /** Starts the group. Rejects if the group cannot start. */
  begin(): Promise<void> {
    const started = this.#begin()
    this.#starting = started.catch(() => undefined)
    return started
  }

  /** Resolves when the group is running, or when a retry has been scheduled. */
  async keepUp(): Promise<void> {
    await this.begin().catch((error: Error) => this.#failed(error.message))
  }

  async leave(withinMs: number): Promise<void> {
    await this.#running?.leave(withinMs)
  }

  async stop(): Promise<void> {
    this.#ended.abort()
    clearTimeout(this.#timer)
    await this.#starting
    await this.#running?.stop()
  }

  async #begin(): Promise<void> {
    const running = await this.#start(this.#ended.signal)
    this.#running = running
    this.problem = undefined
    const begunAt = monotonicMs()
    void running.stopped.then(({ exitCode, reason }) => {
      this.#running = undefined
      if (exitCode === 0) return
      if (monotonicMs() - begunAt > MAX_PAUSE_MS) this.#pauseMs = FIRST_PAUSE_MS
      this.#failed(reason)
    })
  }

  #failed(reason: string): void {
    this.problem = reason
    if (this.#ended.signal.aborted) return
    this.#logger.error(
      `group ${this.group} is not running and will be retried in ${this.#pauseMs / 1_000} s: ${reason}`,
    )
    this.#timer = setTimeout(() => void this.keepUp(), this.#pauseMs)
    this.#timer.unref()
    this.#pauseMs = backoffMs(1, this.#pauseMs, MAX_PAUSE_MS)
  }
}
