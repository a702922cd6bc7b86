// The simulated disk of one store (PROTOCOL 0, 7). Writes are queued, become durable in groups, and complete in order.
// A crash keeps an arbitrary prefix of the pending writes, and the writes of one `write` call are kept or lost
// together. The `apply` function maintains the durable content.
import type { Kernel } from './kernel.ts'
import type { Prng } from './prng.ts'

interface Pending<W> {
  readonly writes: readonly W[]
  readonly done: () => void
}

/** Returns the random duration of a flush. With `hasTail`, a few take far longer than the others. */
export function flushMs(random: Prng, meanMs: number, hasTail: boolean): number {
  const tail = hasTail && random.chance(0.01) ? random.between(5, 40) : 0
  return meanMs * (0.5 + random.exponential(0.5)) + tail
}

export class WriteQueue<W> {
  /** Mean duration of one durable commit, ms. */
  latencyMs: number
  /** A factor on the latency, with which the fault injector slows the disk down. */
  slowness = 1
  /** While this is true, no write completes. It simulates an fdatasync that never returns. */
  hanging = false
  /** Whether a few commits take far longer than the others. */
  hasTail = true
  commits = 0
  readonly #kernel: Kernel
  readonly #random: Prng
  readonly #apply: (write: W) => void
  #queue: Pending<W>[] = []
  #running: Pending<W>[] = []
  /** The number of the running commit. The completion of any other commit is ignored. */
  #commit = 0
  /** True if a completion became due while the disk was hanging. */
  #due = false

  constructor(kernel: Kernel, random: Prng, latencyMs: number, apply: (write: W) => void) {
    this.#kernel = kernel
    this.#random = random
    this.latencyMs = latencyMs
    this.#apply = apply
  }

  get idle(): boolean {
    return this.#running.length === 0 && this.#queue.length === 0
  }

  /** Makes `writes` durable after all earlier writes, and then calls `done`. */
  write(writes: readonly W[], done: () => void): void {
    this.#queue.push({ writes, done })
    if (this.#running.length === 0) this.#begin()
  }

  /**
   * Simulates a crash: an arbitrary prefix of the pending writes is durable, and the rest is lost. `divisible` returns
   * true for a batch of writes that may become durable only in part.
   */
  crash(divisible: (writes: readonly W[]) => boolean = () => false): void {
    const pending = [...this.#running, ...this.#queue]
    const kept = this.#random.int(pending.length + 1)
    for (let i = 0; i < kept; i++) for (const write of pending[i]!.writes) this.#apply(write)
    const torn = pending[kept]?.writes ?? []
    const part = divisible(torn) ? this.#random.int(torn.length) : 0
    for (let i = 0; i < part; i++) this.#apply(torn[i]!)
    this.#running = []
    this.#queue = []
    this.#commit++
    this.#due = false
  }

  /** Makes a hanging disk work again. */
  release(): void {
    this.hanging = false
    if (this.#due) this.#complete(this.#commit)
  }

  #begin(): void {
    if (this.#queue.length === 0) return
    this.#running = this.#queue
    this.#queue = []
    const duration = flushMs(this.#random, this.latencyMs * this.slowness, this.hasTail)
    const commit = ++this.#commit
    this.#kernel.after(duration, () => this.#complete(commit))
  }

  #complete(commit: number): void {
    if (commit !== this.#commit) return
    this.#due = this.hanging
    if (this.hanging) return
    const running = this.#running
    this.#running = []
    this.commits++
    for (const { writes } of running) for (const write of writes) this.#apply(write)
    this.#begin()
    for (const { done } of running) done()
  }
}
