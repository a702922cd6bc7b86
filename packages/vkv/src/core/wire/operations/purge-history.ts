// The operation that drops the history before an index on all members (PROTOCOL 9). It changes no key.
//
//   u8 81 · u53 oldest index that stays readable        reply: u8 0
import { Writer, type Index } from '@coppice/protocol'
import { wholeNumber } from '../whole-number.ts'

export const OP_PURGE_HISTORY = 81

export function encodePurgeHistory(oldest: Index): Uint8Array {
  const w = new Writer(9)
  w.u8(OP_PURGE_HISTORY)
  w.u53(oldest)
  return w.view()
}

/** Returns why the operation in [start, end) is invalid, or undefined if it is valid. */
export function purgeHistoryProblem(b: Uint8Array, start: number, end: number): string | undefined {
  if (wholeNumber(b, start + 1, end) < 0) return 'purgeHistory: the index is not valid'
  return start + 9 === end ? undefined : `purgeHistory: ${end - start - 9} unexpected trailing bytes`
}
