// Allocates the disk space of a log segment by writing zeros.
import type { DiskFile } from '@coppice/runtime/server'
import { writeAll } from '../store/write-all.ts'

/**
 * Linux may cache a file in units as large as the write that filled them, and visits a whole unit for each durable write
 * to it.
 */
const ZEROS = new Uint8Array(128 * 1024)
/**
 * Each round of writes waits for a turn of the event loop, which is long in a busy process. With one write in each
 * round, the log would outgrow its segment seconds before the next one is ready.
 */
const WRITES_AT_ONCE = 16

/** Writes zeros from offset `from` up to `to`. */
export async function fillWithZeros(file: DiskFile, from: number, to: number): Promise<void> {
  for (let at = from; at < to;) {
    const writes: Promise<void>[] = []
    for (; at < to && writes.length < WRITES_AT_ONCE; at += ZEROS.length)
      writes.push(writeAll(file, [ZEROS.subarray(0, to - at)], at))
    // The caller may remove the file after a failure, so no write must still be running.
    for (const result of await Promise.allSettled(writes)) if (result.status === 'rejected') throw result.reason
  }
}
