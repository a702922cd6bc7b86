// Defines the requests of a replica's core to the journal's files (PROTOCOL 7). To the host, a journal is a sequence of
// bytes with an id. The host executes all requests except reads in order.
import type { Position } from './record.ts'
import type { ScrubRequest } from './scrub-ports.ts'
import type { ValueRequest } from './values/ports.ts'

export type JournalRequest = BlockRequest | ValueRequest | ScrubRequest

/** One operation on the files of the journal `id`. */
export type BlockRequest =
  /**
   * Discards all bytes from `at` on, and writes `bytes` there. They need not survive a crash until the next `sync`. They
   * are followed by `holeBytes` zeros, which need take no space.
   */
  | {
      readonly op: 'append'
      readonly id: number
      readonly at: Position
      readonly bytes: Uint8Array
      readonly holeBytes?: number
    }
  /** Writes consecutive blocks at `at` durably, and leaves all other bytes as they are. Holes extend packed blocks to their `lengths`. */
  | {
      readonly op: 'fill'
      readonly id: number
      readonly at: Position
      readonly blocks: readonly Uint8Array[]
      readonly lengths?: readonly number[]
    }
  /**
   * Replaces the bytes below `to` with what the journal `source` has of [from, to), mostly without copying. `source` must
   * not overwrite those bytes afterwards. They are durable after the next `sync`.
   */
  | {
      readonly op: 'link'
      readonly id: number
      readonly source: number
      readonly from: Position
      readonly to: Position
    }
  | { readonly op: 'sync'; readonly id: number }
  /** Reads bytes whose append has completed. If they are blocks of these `lengths`, their holes may hold anything. */
  | {
      readonly op: 'read'
      readonly id: number
      readonly at: Position
      readonly length: number
      readonly lengths?: readonly number[]
    }
  /** Allows the bytes below `below` to be removed. */
  | { readonly op: 'drop'; readonly id: number; readonly below: Position }
  /** Removes all other journals. */
  | { readonly op: 'keep'; readonly id: number }

/** The host answers with a `JournalDone` that has the same token. */
export interface JournalEffect {
  readonly kind: 'journal'
  readonly token: number
  readonly request: JournalRequest
}

/** The failure of a `BlockRequest` does not stop the replica, because its state depends on no block. */
export interface JournalDone {
  readonly kind: 'journalDone'
  readonly token: number
  /** The result of a read. */
  readonly bytes?: Uint8Array | undefined
  readonly error?: string | undefined
  /** Whether the disk has refused the request for lack of space, so that it may succeed later. */
  readonly isNoSpace?: boolean
}

export type FillRequest = Extract<BlockRequest, { op: 'fill' }>
