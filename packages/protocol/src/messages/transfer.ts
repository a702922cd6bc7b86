// The replies of a state transfer (PROTOCOL 5): log records and snapshot chunks. They have a binary encoding because
// they carry raw bytes, and they are sent as bulk messages.
import type { Index } from '../cluster/ids.ts'
import type { Lineage } from '../formats/lineage.ts'

/**
 * The whole records [from, next), concatenated. If `next` equals `from` and `end` is set, the source has nothing more
 * to send.
 */
export interface LogChunkMessage {
  readonly kind: 'logChunk'
  readonly token: number
  readonly from: Index
  readonly next: Index
  /** True if the source has no further records in the requested range. */
  readonly end: boolean
  readonly records: Uint8Array
}
/** One chunk (number `chunk`, out of `chunks`) of a committed snapshot, which covers all entries below `index`. */
export interface SnapshotChunkMessage {
  readonly kind: 'snapshotChunk'
  readonly token: number
  readonly snapshotId: string
  readonly index: Index
  readonly lineage: Lineage
  readonly chunk: number
  readonly chunks: number
  readonly totalBytes: number
  /**
   * The state machine version that the group uses at `index`.
   */
  readonly version?: string
  readonly crc: number
  readonly bytes: Uint8Array
}
/** A message that carries the data of a state transfer. */
export type TransferMessage = LogChunkMessage | SnapshotChunkMessage
