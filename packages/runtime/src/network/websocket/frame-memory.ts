// Reused memory for large frames. New memory would cost more than the copy into it, and V8 starts a full collection
// whenever byte arrays have grown by 64 MiB, even if they are garbage.
import { MAX_FRAME_BYTES } from '@coppice/protocol'
import { uninitialized } from '../../process/node-bytes.ts'

/** The maximum number of buffers kept for reuse. Many connections may have a partial frame at the same time. */
const MAX_SPARE = 8
const spare: Uint8Array[] = []

/** Returns up to MAX_FRAME_BYTES of memory that is not zeroed. */
export function takeMemory(length: number): Uint8Array {
  return (spare.pop() ?? uninitialized(MAX_FRAME_BYTES)).subarray(0, length)
}

/** Takes back a result of `takeMemory` that nothing refers to any more. */
export function giveBack(bytes: Uint8Array): void {
  if (spare.length < MAX_SPARE) spare.push(new Uint8Array(bytes.buffer))
}
