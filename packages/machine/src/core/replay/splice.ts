// How log format 7 encodes a changed string or byte array: as one replaced range of its base.
import type { Writer } from '@coppice/protocol'
import { PATCH, writePair } from '../patch/format.ts'
import { sharedAfter, sharedBefore, splitsPair } from '../patch/runs.ts'
import type { Sequence } from '../state/reads.ts'

/** A shorter string or byte array is written in full. */
const MIN_SPLICED_LENGTH = 256

/** Writes the lengths of the ends that `value` shares with `base`, and returns the range that remains to be written. */
export function writeSplice(out: Writer, value: Sequence, base: Sequence): [start: number, end: number] {
  const shared = Math.min(value.length, base.length)
  if (shared < MIN_SPLICED_LENGTH) return [0, value.length]
  let head = sharedAfter(value, 0, base, 0, shared)
  let tail = sharedBefore(value, value.length, base, base.length, shared - head)
  if (splitsPair(value, head)) head--
  if (splitsPair(value, value.length - tail)) tail--
  writePair(out, PATCH.splice, head, tail)
  return [head, value.length - tail]
}
