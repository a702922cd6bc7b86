// Decides whether a server has enough free space for writes, both on its disk and in its memory. Memory matters because
// the whole state is kept there.
import type { Millis } from './ids.js'
import { FREE_DISK_WATERMARK_BYTES, FREE_MEMORY_PART, FREE_MEMORY_WATERMARK_BYTES } from './limits.js'
import type { MemoryRoom } from './messages/control.js'

const MiB = 1024 * 1024

/** The free disk space and memory of a server. */
export interface Room {
  readonly freeDiskBytes: number
  /** Undefined if the free memory is not known. */
  readonly memory?: MemoryRoom | undefined
}

/** Free bytes below which the memory of a server counts as nearly full. */
export function memoryWatermark({ limitBytes }: MemoryRoom): number {
  return Math.min(FREE_MEMORY_WATERMARK_BYTES, limitBytes * FREE_MEMORY_PART)
}

/**
 * The free space of the scarcer resource, as a multiple of its watermark. Below 1, a server rejects writes that need
 * space.
 */
export function roomOf({ freeDiskBytes, memory }: Room): number {
  const disk = freeDiskBytes / FREE_DISK_WATERMARK_BYTES
  return memory === undefined ? disk : Math.min(disk, memory.freeBytes / memoryWatermark(memory))
}

/** Describes a server's shortage, as a phrase to follow its name. Undefined if there is none. */
export function shortageOf(room: Room): string | undefined {
  const { freeDiskBytes, memory } = room
  if (freeDiskBytes < FREE_DISK_WATERMARK_BYTES) return `has only ${Math.floor(freeDiskBytes / MiB)} MiB of disk left`
  if (memory === undefined || memory.freeBytes >= memoryWatermark(memory)) return undefined
  return `has only ${Math.floor(memory.freeBytes / MiB)} MiB of memory left`
}

/** A sample of free space. */
export interface RoomSample {
  readonly at: Millis
  readonly freeBytes: number
}

/** Fewer samples do not show a reliable trend. */
const MIN_SAMPLES = 6

/**
 * The time after the newest sample at which no space will be left, in ms, by linear regression. Undefined if free space
 * is not shrinking or there are too few samples.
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
