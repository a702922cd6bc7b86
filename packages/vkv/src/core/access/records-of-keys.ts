// A side key is the key in which the etcd gateway of 0.2.0 stores the metadata of another key. Its name is
// `\0etcd/key/` followed by the described key. Authorization treats a side key like the described key, so that a token
// restricted to prefixes can write both keys in one transaction.
import { compareBytes } from '../table/compare-bytes.ts'

/** `\0etcd/key/` */
export const RECORD_PREFIX = Uint8Array.from([0, 0x65, 0x74, 0x63, 0x64, 0x2f, 0x6b, 0x65, 0x79, 0x2f])

/**
 * Returns the offset at which the key in [start, end) begins for authorization. That is `start`, or the offset after
 * `\0etcd/key/` if the key has that prefix.
 */
export function meantFrom(b: Uint8Array, start: number, end: number): number {
  const behind = start + RECORD_PREFIX.length
  const isRecord = behind <= end && compareBytes(b, start, behind, RECORD_PREFIX, 0, RECORD_PREFIX.length) === 0
  return isRecord ? behind : start
}
