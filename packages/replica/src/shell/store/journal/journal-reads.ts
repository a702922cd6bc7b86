// Assembles a range of a journal from its files (PROTOCOL 7).
import { uninitialized } from '@coppice/runtime/server'
import type { Extent } from '../../../core/journal/block-reader.ts'
import type { Position } from '../../../core/journal/record.ts'
import { isPacked, packedBytesOf } from '../../../core/journal/values/packing.ts'

/** A packed block usually fits into this many bytes. */
const HEAD_BYTES = 8_192

/**
 * Resolves to `length` bytes, or to undefined if some are missing. With the `lengths` of its blocks, it skips their holes,
 * which would fill the page cache with zeros.
 */
export async function readBlocks(
  at: Position,
  length: number,
  lengths: readonly number[] | undefined,
  read: (at: Position, into: Uint8Array) => Promise<boolean>,
): Promise<Uint8Array | undefined> {
  const out = uninitialized(length)
  if (lengths === undefined) return (await read(at, out)) ? out : undefined
  let from = 0
  for (const each of lengths) {
    const block = out.subarray(from, from + each)
    if (!(await read(at + from, block.subarray(0, HEAD_BYTES)))) return undefined
    const rest = block.subarray(HEAD_BYTES, isPacked(block) ? packedBytesOf(block) : each)
    if (rest.length > 0 && !(await read(at + from + HEAD_BYTES, rest))) return undefined
    from += each
  }
  return out
}

/** Reads bytes that may span several files. `readPart` resolves to the number of bytes that it has read. */
export async function gather<F extends Extent>(
  files: readonly F[],
  at: Position,
  into: Uint8Array,
  readPart: (file: F, into: Uint8Array, offset: number) => Promise<number>,
): Promise<boolean> {
  let next = at
  for (const file of files) {
    const end = Math.min(at + into.length, file.at + file.length)
    if (file.at <= next && next < end) next += await readPart(file, into.subarray(next - at, end - at), next - file.at)
  }
  return next === at + into.length
}
