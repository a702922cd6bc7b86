// Cuts a stream into pieces for uploads and for writes to a file.

/** Yields parts of exactly `size` bytes, and a smaller last one. */
export async function* inParts(source: AsyncIterable<Uint8Array>, size: number): AsyncGenerator<Uint8Array> {
  let part = Buffer.allocUnsafe(size)
  let used = 0
  for await (let bytes of source) {
    while (bytes.length > 0) {
      const taken = Math.min(bytes.length, size - used)
      part.set(bytes.subarray(0, taken), used)
      bytes = bytes.subarray(taken)
      used += taken
      if (used < size) continue
      yield part
      part = Buffer.allocUnsafe(size)
      used = 0
    }
  }
  if (used > 0) yield part.subarray(0, used)
}
