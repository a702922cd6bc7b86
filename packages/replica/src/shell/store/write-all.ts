// Writes buffers to a file, continuing after a short write.
import type { DiskFile } from '@coppice/runtime/server'

export async function writeAll(handle: DiskFile, buffers: readonly Uint8Array[], offset: number): Promise<void> {
  for (const left = buffers.filter(({ length }) => length > 0); left.length > 0;) {
    let done = await handle.write(left, offset)
    offset += done
    while (left.length > 0 && left[0]!.length <= done) done -= left.shift()!.length
    if (done > 0) left[0] = left[0]!.subarray(done)
  }
}

/** Bytes, and their position in a sequence that may span several files. */
export interface Piece {
  readonly at: number
  readonly bytes: Uint8Array
}

/** Writes what the pieces have of the range that a file holds. */
export async function writePieces(
  handle: DiskFile,
  file: { readonly at: number; readonly length: number },
  pieces: readonly Piece[],
): Promise<void> {
  for (const { at, bytes } of pieces) {
    const [from, to] = [Math.max(at, file.at), Math.min(at + bytes.length, file.at + file.length)]
    if (from < to) await writeAll(handle, [bytes.subarray(from - at, to - at)], from - file.at)
  }
}
