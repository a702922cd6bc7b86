// Measures the free memory of this process. Near the limit it measures more often, and frees the buffers of deleted
// values, which the garbage collector would otherwise keep until far more memory is in use than the limit leaves.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { memoryWatermark, type MemoryRoom } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { freeMemory, Housekeeping } from '@coppice/runtime/server'

const EVERY_MS = 1_000
const NEAR_LIMIT_EVERY_MS = 50
/** Near the limit, garbage is collected whenever the buffers have grown by this fraction of the watermark. */
const GARBAGE_PART = 1 / 8
/** Collections take at most this fraction of the time. */
const COLLECTING_PART = 1 / 8

export class FreeMemory {
  /** The latest measurement, or undefined if the system reports none. */
  latest: MemoryRoom | undefined
  #timer: Housekeeping | undefined
  #collect: (() => void) | undefined
  /** The smallest size of all buffers since the last collection. */
  #leastBufferBytes = 0
  #mayCollectAt = 0

  start(): void {
    const memory = (this.latest = freeMemory())
    const isNearLimit = memory !== undefined && memory.freeBytes < 2 * memoryWatermark(memory)
    if (isNearLimit) this.#collectBeyond(GARBAGE_PART * memoryWatermark(memory))
    this.#timer = new Housekeeping(() => this.start(), isNearLimit ? NEAR_LIMIT_EVERY_MS : EVERY_MS)
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #collectBeyond(growthBytes: number): void {
    const bytes = process.memoryUsage().arrayBuffers
    const begun = monotonicMs()
    this.#leastBufferBytes = Math.min(this.#leastBufferBytes, bytes)
    if (bytes < this.#leastBufferBytes + growthBytes || begun < this.#mayCollectAt) return
    if (this.#collect === undefined) {
      setFlagsFromString('--expose-gc')
      this.#collect = runInNewContext('gc') as () => void
    }
    this.#collect()
    this.#leastBufferBytes = bytes
    this.#mayCollectAt = begun + (monotonicMs() - begun) / COLLECTING_PART
  }
}
