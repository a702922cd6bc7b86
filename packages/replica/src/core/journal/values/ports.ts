// The interfaces of the value store to its host and to the state machine (PROTOCOL 7 V1 to V5).
import type { Index } from '@coppice/protocol'
import type { Gap, ValueRef } from './packing.ts'

/**
 * Says that later requests will want the neighbors of a request's values, so that reading ahead pays: probably in a list
 * of a range, and certainly in a copy, a backup or a check of all values.
 */
export type Scan = 'range' | 'all'

/** One operation on the value files. The host executes all except reads in order. */
export type ValueRequest =
  /** Appends whole values. It may fail for lack of space, and is then repeated. Any other failure stops the replica. */
  | { readonly op: 'appendValues'; readonly address: number; readonly parts: readonly Uint8Array[] }
  /** A failure stops the replica. */
  | { readonly op: 'syncValues' }
  /** Durably keeps a restart from discarding the values below `end`, which must be durable. It may fail for lack of space. */
  | { readonly op: 'keepValues'; readonly end: number }
  /** Copies each value into its gap. A gap whose value cannot be read keeps arbitrary bytes. */
  | {
      readonly op: 'readValues'
      readonly into: Uint8Array
      readonly gaps: readonly Gap[]
      readonly scan?: Scan | undefined
    }
  /** Allows the values with addresses in [from, to) to be removed. */
  | { readonly op: 'dropValues'; readonly from: number; readonly to: number }

/** Queues a request. `then` runs in a later step. */
export type SendRequest = (request: ValueRequest, then: (error: string | undefined) => void) => void

/**
 * Synchronous access to the value files. A verified read is a pure function of its reference, so no result depends on
 * whether a value came from here or from a request.
 */
export interface ValueDisk {
  /** The address at which a new core appends. */
  readonly end: number
  /** The `end` of the last `keepValues`, unless a snapshot has passed it. */
  readonly keptEnd?: number
  /** The size of the files. */
  readonly bytes?: number
  /** The total time for which slow reads have blocked the event loop. */
  readonly blockedMs?: number
  /** Like `readValues`, for one value. Unless `mayWait` is set, it may decline a read that could be slow, and return false. */
  read(value: ValueRef, into: Uint8Array, at: number, mayWait: boolean): boolean
}

export interface ValueOptions {
  readonly disk: ValueDisk
  /** Default: VALUES.cacheBytes. */
  readonly cacheBytes?: number | undefined
  /** Defaults: those of VALUES. The simulator uses small values. */
  readonly minBytes?: number | undefined
  readonly startBytes?: number | undefined
  readonly bufferBytes?: number | undefined
}

/** What a snapshot needs of the value files, beside the values that its chunks and its journal name. */
export interface ValueMark {
  /** The values that were added after the snapshot have addresses from here on. */
  readonly end: number
  /** About the size of the values that the chunks name. */
  readonly bytes: number
  /** The values of the journal's open block, which is written later. */
  readonly open: readonly (readonly [address: number, length: number])[]
}

/** A value, with the name by which other members find it. */
export interface NamedValue extends ValueRef {
  readonly key: Uint8Array
  readonly version: Index
}

export interface NamedGap extends NamedValue, Gap {}

/** A value on which a result depends. */
export interface NeededValue extends NamedValue {
  /** Bytes of the entry that have the value's length and CRC. They count as a copy if no replica has one. */
  readonly operand?: Uint8Array | undefined
}

/** A value that begins `tail` bytes before the end of the reply to the entry `index`. */
export interface PlaceInReply {
  readonly index: Index
  readonly tail: number
}

/** Some of the values that an operation reads. */
export interface ValueBatch {
  readonly values: readonly NamedValue[]
  /** True for a part of a range. Its values should be loaded before the next batch is asked for. */
  readonly isScan: boolean
}

/** The last key that a walk has visited; undefined before the first step, and again after the last. */
export type ValueCursor = Uint8Array | undefined

/**
 * The large values of a state machine. Only `deleteIf` changes the replicated state, and each method does a bounded amount of work.
 * Only `locate` and `find` may be called while an entry or a query is paused.
 */
export interface ValueTable {
  /** The stream of the changes whose topics are the keys. */
  readonly stream: number
  /**
   * Predicts the values that an operation reads, or returns undefined for none. The state may change between batches.
   * With `isNext`, no entry precedes the operation, so the values of the branches that it does not reach are left out.
   */
  neededBy(buffer: Uint8Array, start: number, end: number, isNext?: boolean): Iterable<ValueBatch> | undefined
  /** Moves the next large values from memory to the value files. */
  move(after: ValueCursor): ValueCursor
  /** Adds the next values whose addresses are in [from, to) to `found`. */
  list(after: ValueCursor, from: number, to: number, found: NamedValue[]): ValueCursor
  /** Returns the value of a key if it has this version. */
  find(key: Uint8Array, version: Index): ValueRef | Uint8Array | undefined
  /** Stores the unchanged value of a key at a new address. */
  rewrite(key: Uint8Array, value: Uint8Array): void
  /** For a restore only, because it changes the state. Deletes a key if its value `isLost`, and returns whether it did. */
  deleteIf(key: Uint8Array, isLost: (value: ValueRef | Uint8Array) => boolean): boolean
  /** Finds the large values in a piece of a state. The keys refer to `piece`. Throws a DecodeError if it is malformed. */
  locate(piece: Uint8Array): readonly Pick<NamedGap, 'at' | 'length' | 'key' | 'version'>[]
}
