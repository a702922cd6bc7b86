// Tells a slow disk from a busy CPU. A thread that is preempted during a read sees the same delay as from the disk, but
// moving its reads to the thread pool would multiply their cost.
import { cpuWaitedMs } from '@coppice/runtime/internal/helpers'

/** A sample costs as much as several reads, so samples are taken only for this long after a slow read. */
const SAMPLED_FOR_MS = 10_000
/** A sample serves the reads that begin within this time. */
const SAMPLE_VALID_MS = 2

export class CpuWaits {
  readonly #sample: () => number
  #sampledUntil = -Infinity
  #sampledAt = -Infinity
  #waitedMs = 0

  constructor(sample = cpuWaitedMs) {
    this.#sample = sample
  }

  beforeRead(now: number): void {
    if (now >= this.#sampledUntil || now - this.#sampledAt <= SAMPLE_VALID_MS) return
    this.#sampledAt = now
    this.#waitedMs = this.#sample()
  }

  /** Returns how long a slow read has waited for a CPU, or 0 if that is unknown. */
  afterSlowRead(begunAt: number): number {
    const isSampled = begunAt - this.#sampledAt <= SAMPLE_VALID_MS
    this.#sampledUntil = begunAt + SAMPLED_FOR_MS
    this.#sampledAt = -Infinity
    return isSampled ? this.#sample() - this.#waitedMs : 0
  }
}
