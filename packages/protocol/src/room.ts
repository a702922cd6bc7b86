// Whether a server has room for what is written: on its disk, and in its memory, where the state
// lives.
import type { Millis } from './ids.js'
import { FREE_DISK_WATERMARK_BYTES, FREE_MEMORY_PART, FREE_MEMORY_WATERMARK_BYTES } from './limits.js'
import type { MemoryRoom } from './messages/control.js'

const MiB = 1024 * 1024

/** What a server has left. */
export interface Room {
  readonly freeDiskBytes: number
  /** Undefined: not known. */
  readonly memory?: MemoryRoom | undefined
}

/** Free bytes below which the memory of a server counts as nearly full. */
export function memoryWatermark({ limitBytes }: MemoryRoom): number {
  return Math.min(FREE_MEMORY_WATERMARK_BYTES, limitBytes * FREE_MEMORY_PART)
}

/**
 * How much is left, as a multiple of what must be: below 1 a server takes nothing that needs room.
 * What is shortest counts.
 */
export function roomOf({ freeDiskBytes, memory }: Room): number {
  const disk = freeDiskBytes / FREE_DISK_WATERMARK_BYTES
  return memory === undefined ? disk : Math.min(disk, memory.freeBytes / memoryWatermark(memory))
}

/** What a server is short of, in words that follow its name; undefined: it has room. */
export function shortageOf(room: Room): string | undefined {
  const { freeDiskBytes, memory } = room
  if (freeDiskBytes < FREE_DISK_WATERMARK_BYTES) return `has only ${Math.floor(freeDiskBytes / MiB)} MiB of disk left`
  if (memory === undefined || memory.freeBytes >= memoryWatermark(memory)) return undefined
  return `has only ${Math.floor(memory.freeBytes / MiB)} MiB of memory left`
}

/** How much was free at one moment. */
export interface RoomSample {
  readonly at: Millis
  readonly freeBytes: number
}

/** Whoever looks at less knows too little of how things go. */
const MIN_SAMPLES = 6

/**
 * When nothing will be left, in ms after the newest sample, if it goes on as the samples do: by the
 * line that lies nearest to all of them. Undefined: it does not get less, or there are too few.
 */
export function fullIn(samples: readonly RoomSample[]): Millis | undefined {
  const newest = samples.at(-1)
  if (newest === undefined || samples.length < MIN_SAMPLES) return undefined
  const middle = (of: (sample: RoomSample) => number): number =>
    samples.reduce((sum, sample) => sum + of(sample), 0) / samples.length
  const at = middle((sample) => sample.at)
  const freeBytes = middle((sample) => sample.freeBytes)
  const perMs =
    middle((sample) => (sample.at - at) * (sample.freeBytes - freeBytes)) / middle((sample) => (sample.at - at) ** 2)
  if (!(perMs < 0)) return undefined
  return Math.max(0, at - freeBytes / perMs - newest.at)
}
