// Puts the operations of several calls into one network frame. In the frame, each operation is preceded by its length
// as a u32. Operations that were encoded consecutively (space.ts) already have this layout and are sent without a copy.
import { writeU32 } from '@coppice/protocol'
import type { Ops } from '@coppice/protocol'
import type { Call } from './call.ts'

/** Below this length, a loop copies faster than a native call. */
const SHORT = 48

/**
 * Builds the operations of a frame. `bytes` is the total size of the calls' operations, plus 4 bytes for each length.
 * The returned bytes never change, so the link may send large ones without a copy.
 */
export function buildOps(calls: readonly Call[], bytes: number): Ops {
  return liesInPlace(calls) ? inPlace(calls, bytes) : copied(calls, bytes)
}

function liesInPlace(calls: readonly Call[]): boolean {
  const { buffer, start } = calls[0]!
  // Only operations that were encoded into a `CallSpace` are preceded by their length.
  let at = start
  for (let i = 0; i < calls.length; i++) {
    const call = calls[i]!
    if (!call.framed || call.buffer !== buffer || call.start !== at) return false
    at = call.end + 4
  }
  return true
}

function inPlace(calls: readonly Call[], bytes: number): Ops {
  const { buffer, start } = calls[0]!
  return { buffer, start: start - 4, end: start - 4 + bytes }
}

function copied(calls: readonly Call[], bytes: number): Ops {
  const buffer = new Uint8Array(bytes)
  let at = 0
  for (let i = 0; i < calls.length; i++) {
    const call = calls[i]!
    const n = call.end - call.start
    writeU32(buffer, at, n)
    at += 4
    copyInto(buffer, at, call.buffer, call.start, n)
    at += n
  }
  return { buffer, start: 0, end: bytes }
}

function copyInto(target: Uint8Array, at: number, source: Uint8Array, start: number, n: number): void {
  if (n < SHORT) for (let i = 0; i < n; i++) target[at + i] = source[start + i]!
  else target.set(n === source.length ? source : source.subarray(start, start + n), at)
}

/**
 * Copies a reply out of the receive buffer, so that the user can keep it. The buffer is valid only while its message is
 * being handled.
 */
export function copyOut(buffer: Uint8Array, start: number, end: number): Uint8Array {
  const copy = new Uint8Array(end - start)
  copyInto(copy, 0, buffer, start, end - start)
  return copy
}
