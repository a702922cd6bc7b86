// The connections that wait at a server which accepts only so many a second.
import type { Kernel } from './kernel.ts'

/** As in production, a queue that has not been empty for this many ms is a backlog. */
const BACKLOG_MS = 1_000
/** As in production, it is a storm if each connection has had to wait that long, for this many ms. */
const STORM_MS = 1_500

export class AcceptQueue {
  readonly #kernel: Kernel
  readonly #everyMs: number
  readonly #waiting: { readonly accept: () => boolean; readonly since: number }[] = []
  /** The time since which every connection at the front of the queue has had a long wait. */
  #slowSince = Infinity
  #busySince = Infinity

  constructor(kernel: Kernel, everyMs: number) {
    this.#kernel = kernel
    this.#everyMs = everyMs
  }

  get hasBacklog(): boolean {
    return this.#kernel.now - this.#busySince >= BACKLOG_MS
  }

  get hasStorm(): boolean {
    return this.#kernel.now - this.#slowSince >= STORM_MS
  }

  /** `accept` returns false if its client has given up. */
  add(accept: () => boolean): void {
    this.#waiting.push({ accept, since: this.#kernel.now })
    if (this.#busySince !== Infinity) return
    this.#busySince = this.#kernel.now
    this.#kernel.after(this.#everyMs, this.#acceptNext)
  }

  readonly #acceptNext = (): void => {
    while (this.#waiting.shift()?.accept() === false);
    const { now } = this.#kernel
    const isSlow = now - (this.#waiting[0]?.since ?? now) >= BACKLOG_MS
    this.#slowSince = isSlow ? Math.min(this.#slowSince, now) : Infinity
    if (this.#waiting.length === 0) this.#busySince = Infinity
    else this.#kernel.after(this.#everyMs, this.#acceptNext)
  }
}
