// Side keys, in which the etcd gateway of 0.2.0 stores the metadata of a key: `\0etcd/key/` followed by the key.
// Authorization treats a side key as the key itself, so that a token restricted to prefixes can write both in one
// transaction.
import { compareBytes } from '../table/compare-bytes.js'

/** `\0etcd/key/` */
export const RECORD_PREFIX = Uint8Array.from([0, 0x65, 0x74, 0x63, 0x64, 0x2f, 0x6b, 0x65, 0x79, 0x2f])

/** Returns the offset of the key that the name in [start, end) refers to, skipping a side-key prefix. */
export function meantFrom(b: Uint8Array, start: number, end: number): number {
  const behind = start + RECORD_PREFIX.length
  const isRecord = behind <= end && compareBytes(b, start, behind, RECORD_PREFIX, 0, RECORD_PREFIX.length) === 0
  return isRecord ? behind : start
}
