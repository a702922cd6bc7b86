// Reads the data that other replicas fetch from this disk (PROTOCOL 5, R6), one piece per event loop turn, so that
// appends and reads never wait for a whole window of requests.
import { setImmediate } from '@coppice/runtime'

type Read = () => void

export class BulkReads {
  #waiting: Read[] = []
  #scheduled = false

  /** Runs `read` in an event loop turn of its own. */
  add(read: Read): void {
    this.#waiting.push(read)
    this.#schedule()
  }

  /** Drops the queued reads, whose results are no longer needed. */
  clear(): void {
    this.#waiting = []
  }

  #schedule(): void {
    if (this.#scheduled || this.#waiting.length === 0) return
    this.#scheduled = true
    setImmediate(this.#run)
  }

  readonly #run = (): void => {
    this.#scheduled = false
    const read = this.#waiting.shift()
    this.#schedule()
    read?.()
  }
}
