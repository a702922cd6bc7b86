// The config server of a host, in the process of the command that supervises the host. It runs at most once, because
// the process cannot be trusted with a vote after a broken invariant or a failure in lmdb.
import type { RunningConfigServer } from '@coppice/configsvc/server'
import { removeCrashReason, writeCrashReason } from '../base/crash-reason.ts'
import { EXIT, ExitError, messageOf } from '../base/exit.ts'
import { note } from '../base/note.ts'
import { LEAVE_MS, TERM_GRACE_MS } from '../process/child.ts'

type Signal = 'SIGTERM' | 'SIGINT'

export interface LocalConfigServerOptions {
  readonly id: string
  readonly dataDir: string
  readonly serve: () => Promise<RunningConfigServer>
  /** Called when the server has halted or could not start, and has released its port and store. Not called after `stop`. */
  readonly onDeath: (how: string) => void
}

export class LocalConfigServer {
  readonly #options: LocalConfigServerOptions
  #running: RunningConfigServer | undefined
  #isStopping = false
  #onStop: ((signal: Signal) => void) | undefined
  #ended = Promise.resolve()

  constructor(options: LocalConfigServerOptions) {
    this.#options = options
  }

  /** The version of the newest configuration that the server knows; undefined if it knows none or is down. */
  get version(): number | undefined {
    return this.#running?.chosenVersion()
  }

  /** Resolves when the server is ready, and rejects if it cannot start. */
  start(): Promise<void> {
    const { dataDir, onDeath } = this.#options
    return new Promise((resolve, reject) => {
      this.#ended = this.#run(resolve).catch((error: Error) => {
        writeCrashReason(dataDir, error)
        reject(error)
        if (!this.#isStopping) onDeath(messageOf(error).split('\n')[0]!)
      })
    })
  }

  /** Stops the server. With SIGTERM, a leader first hands its role over, because the cluster continues without it. */
  async stop(signal: Signal): Promise<void> {
    this.#isStopping = true
    this.#onStop?.(signal)
    await this.#exitUnless(this.#ended)
  }

  /** Resolves after `stop`, and rejects after a fatal error. */
  async #run(onReady: () => void): Promise<void> {
    const { id, dataDir, serve } = this.#options
    const running = await serve()
    try {
      this.#running = running
      removeCrashReason(dataDir)
      note(`${id} listens on ${running.address}`)
      onReady()
      if (this.#isStopping) return
      const end = await Promise.race([running.stopped, new Promise<Signal>((resolve) => (this.#onStop = resolve))])
      if (typeof end !== 'string') throw end.error ?? new ExitError(end.exitCode, end.reason)
      if (end === 'SIGTERM') await running.leave(LEAVE_MS)
    } finally {
      this.#running = undefined
      await this.#exitUnless(running.stop())
    }
  }

  /**
   * Ends the process unless the server stops in time, because nothing else frees its port and store. The replica then
   * stops too, and a service manager starts the host again.
   */
  async #exitUnless(stopped: Promise<void>): Promise<void> {
    const exit = (why: string): never => {
      note(`error: ${this.#options.id} cannot be stopped: ${why}. Check the disk of ${this.#options.dataDir}`)
      process.exit(EXIT.error)
    }
    const timer = setTimeout(() => exit(`it has not finished after ${TERM_GRACE_MS / 1_000} s`), TERM_GRACE_MS)
    await stopped.catch((error: unknown) => exit(messageOf(error)))
    clearTimeout(timer)
  }
}
