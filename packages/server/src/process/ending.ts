// The shutdown of a command that runs servers as child processes: a signal stops all of them in order.
import { EXIT } from '../base/exit.ts'

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * Handles termination signals. The first signal stops all servers in order, and a second signal makes this process exit
 * at once.
 */
export class Ending {
  onStop: (signal: (typeof SIGNALS)[number]) => Promise<void> = () => Promise.resolve()
  begun = false
  readonly #done = Promise.withResolvers<void>()
  readonly done = this.#done.promise
  #stopping: Promise<void> | undefined

  constructor() {
    for (const signal of SIGNALS)
      process.on(signal, () => {
        if (this.begun) process.exit(EXIT.interrupted)
        void this.stop(signal)
      })
  }

  stop(signal: (typeof SIGNALS)[number] = 'SIGINT'): Promise<void> {
    this.begun = true
    this.#stopping ??= this.onStop(signal).then(this.#done.resolve)
    return this.#stopping
  }
}
