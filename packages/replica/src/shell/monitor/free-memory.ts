// Measures the free memory of this process. Near the limit it measures more often, and frees the buffers of deleted
// values, which the garbage collector would otherwise keep until far more memory is in use than the limit leaves.
// Closer still, it shrinks the heap, because V8 keeps a young generation that has grown for one large request.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { memoryWatermark, type MemoryRoom } from '@coppice/protocol'
import { monotonicMs } from '@coppice/runtime'
import { freeMemory, Housekeeping } from '@coppice/runtime/server'

const EVERY_MS = 1_000
const NEAR_LIMIT_EVERY_MS = 50
/** Near the limit, garbage is collected whenever the buffers have grown by this fraction of the watermark. */
const GARBAGE_PART = 1 / 8
/** If less than this fraction of the watermark is free, the same growth of the heap is reversed by a far slower collection. */
const SHRINKING_PART = 1 / 2
/** Collections take at most this fraction of the time. */
const COLLECTING_PART = 1 / 8

export class FreeMemory {
  /** The latest measurement, or undefined if the system reports none. */
  latest: MemoryRoom | undefined
  #timer: Housekeeping | undefined
  #collect: NodeJS.GCFunction | undefined
  /** The smallest size of all buffers since the last collection. */
  #leastBufferBytes = 0
  /** The smallest size of the heap since it was last shrunk. */
  #leastHeapBytes = 0
  #mayCollectAt = 0

  start(): void {
    const memory = (this.latest = freeMemory())
    const isNearLimit = memory !== undefined && memory.freeBytes < 2 * memoryWatermark(memory)
    if (isNearLimit) this.#collectIfGrown(memory)
    this.#timer = new Housekeeping(() => this.start(), isNearLimit ? NEAR_LIMIT_EVERY_MS : EVERY_MS)
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #collectIfGrown(memory: MemoryRoom): void {
    const { arrayBuffers, heapTotal } = process.memoryUsage()
    const watermark = memoryWatermark(memory)
    const begun = monotonicMs()
    this.#leastBufferBytes = Math.min(this.#leastBufferBytes, arrayBuffers)
    this.#leastHeapBytes = Math.min(this.#leastHeapBytes, heapTotal)
    const hasGrown = (bytes: number, leastBytes: number): boolean => bytes >= leastBytes + GARBAGE_PART * watermark
    const shrinks = memory.freeBytes < SHRINKING_PART * watermark && hasGrown(heapTotal, this.#leastHeapBytes)
    if (!(shrinks || hasGrown(arrayBuffers, this.#leastBufferBytes)) || begun < this.#mayCollectAt) return
    if (this.#collect === undefined) {
      setFlagsFromString('--expose-gc')
      this.#collect = runInNewContext('gc') as NodeJS.GCFunction
    }
    this.#collect({ type: 'major', execution: 'sync', flavor: shrinks ? 'last-resort' : 'regular' })
    this.#leastBufferBytes = arrayBuffers
    if (shrinks) this.#leastHeapBytes = heapTotal
    this.#mayCollectAt = begun + (monotonicMs() - begun) / COLLECTING_PART
  }
}
