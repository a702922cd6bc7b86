// Joins changes into one message. Fresh memory costs ten times as much as a copy, so the buffer is allocated only once.
import { copyRange, type Ops } from '@coppice/protocol'

export function joinChanges(parts: readonly Ops[]): Ops {
  let bytes = 0
  for (const { start, end } of parts) bytes += end - start
  const joined = new Uint8Array(bytes)
  let at = 0
  for (const { buffer, start, end } of parts) {
    copyRange(buffer, start, end, joined, at)
    at += end - start
  }
  return { buffer: joined, start: 0, end: bytes }
}
