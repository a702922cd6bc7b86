// Copies byte strings, including Buffers, whose own `slice` shares memory. V8 allocates arrays of more than 64 bytes
// outside its heap, which is expensive, so small copies share slabs as Node's Buffers do.
import { copyRange, Writer } from './bytes.ts'

/** V8 allocates arrays up to this size in its heap, which is cheap. */
const IN_HEAP_BYTES = 64
const SHARED_BYTES = 1024
const SLAB_BYTES = 8 * 1024

let slab = new ArrayBuffer(SLAB_BYTES)
let free = 0

/** A copy of `bytes`. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  return copyOfRange(bytes, 0, bytes.length)
}

/** A copy of the bytes in [start, end). */
export function copyOfRange(buffer: Uint8Array, start: number, end: number): Uint8Array {
  const n = end - start
  const copy = n <= IN_HEAP_BYTES || n > SHARED_BYTES ? new Uint8Array(n) : shared(n)
  copyRange(buffer, start, end, copy, 0)
  return copy
}

/**
 * Returns a writer for one message, whose `view` is cheap. A view of an array in V8's heap would move the array out of it.
 */
export function messageWriter(capacity: number): Writer {
  return new Writer(capacity > SHARED_BYTES ? capacity : shared(capacity))
}

function shared(n: number): Uint8Array {
  if (free + n > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES)
    free = 0
  }
  const bytes = new Uint8Array(slab, free, n)
  // Align to eight bytes, so that numeric typed arrays can be created over the copy.
  free += (n + 7) & ~7
  return bytes
}
