// Writes buffers to a file, continuing after a short write.

interface Writable {
  writev(buffers: Uint8Array[], offset: number): Promise<{ bytesWritten: number }>
}

export async function writeAll(handle: Writable, buffers: readonly Uint8Array[], offset: number): Promise<void> {
  for (const left = buffers.filter(({ length }) => length > 0); left.length > 0;) {
    let { bytesWritten: done } = await handle.writev(left, offset)
    offset += done
    while (left.length > 0 && left[0]!.length <= done) done -= left.shift()!.length
    if (done > 0) left[0] = left[0]!.subarray(done)
  }
}
