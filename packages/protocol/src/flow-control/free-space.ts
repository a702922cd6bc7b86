// Decides whether a server has enough free space for writes, both on its disk and in its memory. Memory matters because
// the whole state is kept there.
import type { Millis } from '../cluster/ids.ts'
import { FREE_DISK_WATERMARK_BYTES, FREE_MEMORY_PART, FREE_MEMORY_WATERMARK_BYTES } from '../cluster/resource-limits.ts'
import type { MemoryRoom } from '../messages/control.ts'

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
 * The free disk space or the free memory, whichever is scarcer, divided by its watermark (the minimum that must stay
 * free). If the result is below 1, the server rejects writes that need space.
 */
export function roomOf({ freeDiskBytes, memory }: Room): number {
  const disk = freeDiskBytes / FREE_DISK_WATERMARK_BYTES
  return memory === undefined ? disk : Math.min(disk, memory.freeBytes / memoryWatermark(memory))
}

/**
 * The bytes of disk space or memory, whichever are fewer, that a server can use until it rejects writes. Undefined if
 * neither is measured.
 */
export function usableBytesOf({ freeDiskBytes, memory }: Room): number | undefined {
  const ofMemory = memory === undefined ? Infinity : memory.freeBytes - memoryWatermark(memory)
  const bytes = Math.min(freeDiskBytes - FREE_DISK_WATERMARK_BYTES, ofMemory)
  // A disk that is not measured reports nearly the largest integer.
  return bytes > Number.MAX_SAFE_INTEGER / 2 ? undefined : Math.max(0, Math.floor(bytes))
}

/**
 * Describes a server's shortage of disk space or memory, as a phrase that follows the server's name. Returns undefined
 * if there is no shortage.
 */
export function shortageOf(remaining: Room): string | undefined {
  const { freeDiskBytes, memory } = remaining
  if (freeDiskBytes < FREE_DISK_WATERMARK_BYTES) return `has only ${Math.floor(freeDiskBytes / MiB)} MiB of disk left`
  if (memory === undefined || memory.freeBytes >= memoryWatermark(memory)) return undefined
  return `has only ${Math.floor(memory.freeBytes / MiB)} MiB of memory left`
}

/** A sample of free space. */
export interface RoomSample {
  readonly at: Millis
  readonly freeBytes: number
}

/** The minimum number of samples of free space from which a trend is computed. Fewer samples are unreliable. */
const MIN_SAMPLES = 6

/**
 * Estimates by linear regression when the free space will reach zero, in ms after the newest sample. Returns undefined
 * if free space is not shrinking or there are too few samples.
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

/** The inodes that must stay free for the next log segments and journal files. */
const MIN_FREE_INODES = 64

/** Like `shortageOf`, for the inodes that `statfs` reports. A file system without a limit reports a total of 0. */
export function inodeShortageOf({
  files,
  ffree,
}: {
  readonly files: number
  readonly ffree: number
}): string | undefined {
  return files > MIN_FREE_INODES && ffree < MIN_FREE_INODES ? `has only ${ffree} inodes left on its disk` : undefined
}
