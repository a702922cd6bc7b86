// Records the changes of keys in the journal, each with the state that it replaced (PROTOCOL 9). The store as of some
// entry is the current store, with each key replaced by the state in its first record after that entry.
//
//   kind: the key's previous kind · version: its previous version · time: that of the change
//   flags: 1 if the payload begins with the key's previous etcd fields (vkv/7), otherwise 0
//   extension: [the etcd fields after a put · [the previous etcd fields, if they came from a side key]]
//   payload: [etcd fields] · [u53 expiry · u53 session  |  u32 typeVersion · u16 n · type · [u8 n · rule]] · previous value
import {
  copyRange,
  EMPTY_BYTES,
  ETCD_HISTORY_BYTES,
  ETCD_JOURNAL_HISTORY_BYTES,
  GENESIS_NEXT,
  HISTORY_BYTES,
  JOURNAL_HISTORY_BYTES,
  MIN_ETCD_HISTORY_BYTES,
  type Index,
} from '@coppice/protocol'
import { Journal, type ChangeSink } from '@coppice/replica'
import { COPIED_BYTES_SHIFT, countWork } from '../../table/work.ts'
import { CHANGE_PUT, STREAM_KEYS } from '../../wire/changes.ts'
import type { KeyMeta } from '../../wire/etcd/model.ts'
import { isReserved } from '../../wire/etcd/reserved-keys.ts'
import { KEY_PLAIN } from '../../wire/replies/past-replies.ts'
import { META_BYTES, writeMeta } from '../etcd-state.ts'
import { KeyState, type Keys } from './key-state.ts'
import { SideKeys } from './side-keys.ts'

/** The journal's blocks have each value twice: when it is written, and when it is replaced. */
const COPIES = 2
/** This many bytes of the journal may be only in memory, however little memory is free. */
const MIN_PENDING_BYTES = 4 * 1024 * 1024
/** The record of a value above this size gets memory of its own, which is freed only by a garbage collection. */
const LARGE_VALUE_BYTES = 64 * 1024
/** Such records may take at least this many bytes between two measurements of free memory. */
const MIN_LARGE_BYTES = 1536 * 1024

export class KeyHistory {
  journal: Journal
  readonly sideKeys: SideKeys
  /** The size of the previous values that are kept. With 0, only the current state can be read. */
  keptBytes = 0
  /** Whether a record names the rule of a mergeable key (vkv/14). */
  keepsRules = false
  readonly #store: Keys
  readonly #configuredBytes: number | undefined
  /** False until a replica has attached its journal. A journal of its own does not receive the replica's changes. */
  #isShared = false
  readonly #before = new KeyState()
  readonly #meta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }
  /** The offset in `journal.opened` of the etcd fields after the newest put, or -1 if its record has none. */
  #metaAt = -1
  /** A previous value is not recorded if more than this many bytes of the journal would then be only in memory. */
  #maxPendingBytes = Infinity
  #largeBytesLeft = Infinity

  /** `configuredBytes` is the size of the previous values to keep, or undefined for the default. */
  constructor(store: Keys, configuredBytes: number | undefined, journal: Journal | undefined) {
    this.#store = store
    this.#configuredBytes = configuredBytes
    this.sideKeys = new SideKeys(store)
    this.journal = new Journal(0)
    if (journal === undefined) this.resize()
    else this.attach(journal)
  }

  /** Uses the replica's journal from now on. It must be the sink of all later changes. */
  attach(journal: Journal): void {
    this.journal = journal
    this.#isShared = true
    this.resize()
  }

  /**
   * Tells the journal how much to keep. The etcd API serves its watches from the history, so a group that uses that API
   * has a larger default, and cannot disable the history.
   */
  resize(): void {
    const configured = this.#configuredBytes
    const { enabled } = this.#store.etcd
    const etcdDefault = this.journal.id === undefined ? ETCD_HISTORY_BYTES : ETCD_JOURNAL_HISTORY_BYTES
    this.keptBytes = enabled ? (configured ?? etcdDefault) || MIN_ETCD_HISTORY_BYTES : this.#baseBytes
    const portableBytes = enabled || configured !== undefined ? ETCD_HISTORY_BYTES : HISTORY_BYTES
    this.journal.keepHistory(COPIES * this.keptBytes, Math.min(this.keptBytes, portableBytes))
  }

  /**
   * Until the next call, previous values take at most about this much more memory. A delete can produce them faster
   * than the disk takes them, and must need no memory. The history then begins anew. A journal without a disk is not
   * limited.
   */
  limitGrowth(bytes: number): void {
    if (this.journal.id === undefined) return
    this.#maxPendingBytes = Math.max(this.journal.pendingBytes + bytes, MIN_PENDING_BYTES)
    this.#largeBytesLeft = Math.max(bytes, MIN_LARGE_BYTES)
  }

  /** Drops the records of entries below `index`, as far as they exceed what a group without the etcd API keeps. */
  release(index: Index): void {
    this.journal.dropBelow(index, COPIES * this.#baseBytes)
  }

  /** Applies the entry `index`, which drops the states before the one right after entry `oldest`. */
  purge(index: Index, oldest: Index): void {
    // A higher floor would drop no more values, but would fail watchers that resume after the last change.
    const { lastChange } = this.#store.etcd
    // If no change of a key stays, a block with purged values is not worth keeping for its events of locks and sessions.
    this.journal.purge(index, Math.min(oldest, lastChange) + 1, oldest >= lastChange)
  }

  /** Returns bounds on the time since each entry that log time has not counted. It is valid for one query. */
  uncounted(): (index: Index) => { readonly leastMs: number; readonly mostMs: number } {
    return this.journal.chronology?.uncounted() ?? (() => ({ leastMs: 0, mostMs: 0 }))
  }

  /** Whether no record has ever been dropped. */
  get isComplete(): boolean {
    return this.journal.undoFloor <= GENESIS_NEXT
  }

  /** The oldest index at which the store can be read. A read at an index sees the state just after that entry. */
  get oldest(): Index {
    return this.journal.undoFloor - 1
  }

  /** The memory that the history adds to the state. The replica accounts for its own journal. */
  get ownBytes(): number {
    return this.#isShared ? 0 : this.journal.end - this.journal.start
  }

  /** Declares that the states before entry `index` are unknown. */
  beginAfter(index: Index): void {
    this.journal.undoFloor = index + 1
  }

  /**
   * Records a change of the key b[start, end), and reports it to `changes`. Call it before the key changes. `handle` is
   * the key's record in the table, or 0 if it is missing. `isBound` says that a put binds the key to a session.
   */
  record(
    index: Index,
    kind: number,
    handle: number,
    b: Uint8Array,
    start: number,
    end: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    isBound: boolean,
    changes: ChangeSink,
  ): void {
    const { journal, sideKeys } = this
    const { etcd, keys, lifetimes, merges, elapsedMs } = this.#store
    const valueBytes = valueEnd - valueStart
    this.#metaAt = -1
    journal.index = index
    if (!etcd.enabled && isReserved(b, start, end)) {
      const record = kind === CHANGE_PUT ? value.subarray(valueStart, valueEnd) : undefined
      sideKeys.onChange(journal, handle, b.subarray(start, end), record)
    }
    const length = handle === 0 ? 0 : keys.valueLengthOf(handle)
    countWork(length >> COPIED_BYTES_SHIFT)
    if (this.keptBytes === 0 || !this.#reserve(length)) this.beginAfter(index)
    else if (
      etcd.enabled ||
      sideKeys.exist ||
      isBound ||
      handle === 0 ||
      keys.referenceOf(handle) !== undefined ||
      lifetimes.table.count + merges.types.count > 0
    )
      this.#writeUndo(index, kind === CHANGE_PUT, isBound, handle, b, start, end, valueBytes)
    else {
      // The usual case: the key has only a value.
      const at = journal.openUndo(elapsedMs, KEY_PLAIN, 0, keys.versionOf(handle), 0, length, end - start, valueBytes)
      const large = keys.largeOf(handle)
      const from = large === undefined ? keys.valueOffset(handle) : 0
      copyRange(large ?? keys.pageOf(handle), from, from + length, journal.opened, at)
    }
    changes.change(STREAM_KEYS, kind, b, start, end, value, valueStart, valueEnd)
    if (!this.#isShared && this.keptBytes > 0)
      journal.change(STREAM_KEYS, kind, b, start, end, value, valueStart, valueEnd)
  }

  /** Completes the record of a put with the etcd fields that the key has now. It may be called again if they change. */
  afterPut(b: Uint8Array, start: number, end: number): void {
    if (this.#metaAt < 0) return
    const { etcd, keys } = this.#store
    etcd.describe(keys.find(b, start, end), b, start, end, this.#meta)
    writeMeta(this.#meta, this.journal.opened, this.#metaAt)
    if (!etcd.enabled) this.sideKeys.afterPut(this.journal, b.subarray(start, end), this.#metaAt)
  }

  /** Returns whether there is memory for a previous value of this size. */
  #reserve(length: number): boolean {
    if (length > LARGE_VALUE_BYTES && (this.#largeBytesLeft -= length) < 0) return false
    return this.journal.pendingBytes + length <= this.#maxPendingBytes
  }

  get #baseBytes(): number {
    return this.#configuredBytes ?? (this.journal.id === undefined ? HISTORY_BYTES : JOURNAL_HISTORY_BYTES)
  }

  #writeUndo(
    index: Index,
    isPut: boolean,
    isBound: boolean,
    handle: number,
    b: Uint8Array,
    start: number,
    end: number,
    valueBytes: number,
  ): void {
    const { etcd, elapsedMs } = this.#store
    const before = this.#before.present(this.#store, handle, b, start, end)
    if (!this.keepsRules) before.rule = EMPTY_BYTES
    const isInPayload = etcd.enabled && handle !== 0
    const isFromSideKey = !etcd.enabled && handle !== 0 && this.sideKeys.exist
    const hasNewMeta = isPut && (etcd.enabled || isBound || this.sideKeys.exist)
    const extensionBytes = isFromSideKey ? 2 * META_BYTES : hasNewMeta ? META_BYTES : 0
    const payloadBytes = (isInPayload ? META_BYTES : 0) + before.encodedLength
    const { encodedKind: kind, version } = before
    const flags = isInPayload ? 1 : 0
    const at = this.journal.openUndo(
      elapsedMs,
      kind,
      flags,
      version,
      extensionBytes,
      payloadBytes,
      end - start,
      valueBytes,
    )
    const to = this.journal.opened
    if (hasNewMeta) this.#metaAt = at - extensionBytes
    if (isInPayload || isFromSideKey) {
      etcd.describe(handle, b, start, end, this.#meta)
      if (isFromSideKey) this.sideKeys.describeEnded(index, version, b.subarray(start, end), this.#meta)
      writeMeta(this.#meta, to, isInPayload ? at : at - META_BYTES)
    }
    before.encode(to, isInPayload ? at + META_BYTES : at)
    if (before.stored !== undefined) this.journal.endUndoWith(before.stored.reference)
  }
}
