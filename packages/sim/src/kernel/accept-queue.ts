// The connections that wait at a server which accepts only so many a second.
import type { Kernel } from './kernel.js'

/** As in production, a queue that has not been empty for this many ms is a backlog. */
const BACKLOG_MS = 1_000

export class AcceptQueue {
  readonly #kernel: Kernel
  readonly #everyMs: number
  readonly #waiting: (() => boolean)[] = []
  #busySince = Infinity

  constructor(kernel: Kernel, everyMs: number) {
    this.#kernel = kernel
    this.#everyMs = everyMs
  }

  get hasBacklog(): boolean {
    return this.#kernel.now - this.#busySince >= BACKLOG_MS
  }

  /** `accept` returns false if its client has given up. */
  add(accept: () => boolean): void {
    this.#waiting.push(accept)
    if (this.#busySince !== Infinity) return
    this.#busySince = this.#kernel.now
    this.#kernel.after(this.#everyMs, this.#acceptNext)
  }

  readonly #acceptNext = (): void => {
    while (this.#waiting.shift()?.() === false);
    if (this.#waiting.length === 0) this.#busySince = Infinity
    else this.#kernel.after(this.#everyMs, this.#acceptNext)
  }
}
