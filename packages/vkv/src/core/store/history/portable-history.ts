// Converts between the journal and the history in a portable snapshot (PROTOCOL 7). A portable undo record holds only
// the state before a change. The state after it is that in the key's next record, or the current one if there is none.
import {
  CHANGE_HEADER_BYTES,
  changeEnd,
  changeKind,
  changeStream,
  changeTopicEnd,
  copyRange,
  EMPTY_BYTES,
  Reader,
  readU32,
  readU53,
  writeU32,
  Writer,
  type Index,
} from '@coppice/protocol'
import { appendPortable, PORTABLE_UNDO_HEAD_BYTES, PortableChunks, PortableHistory } from '@coppice/replica'
import type { Journal, PortableRecord, StateCapture } from '@coppice/replica'
import { Table } from '../../table/table.ts'
import { CHANGE_DELETE, CHANGE_PUT, STREAM_KEYS } from '../../wire/changes.ts'
import type { KeyMeta } from '../../wire/etcd/model.ts'
import { isReserved } from '../../wire/etcd/reserved-keys.ts'
import { KEY_MISSING } from '../../wire/replies/past-replies.ts'
import { applySideRecord, legacyRecordOf, sideKeyOf } from '../migrations/etcd-legacy.ts'
import { META_BYTES, readMeta, writeMeta } from '../etcd-state.ts'
import type { KeyStore } from '../key-store.ts'
import { KeyState } from './key-state.ts'
import { ValueNotLoaded } from '@coppice/replica'

/** An import pauses after this many records or bytes, so that the journal can be written to the disk. */
const RECORDS_PER_STEP = 4_096
const BYTES_PER_STEP = 4 * 1024 * 1024

/** Captures the history of a journal without a disk, in the pieces that `HistoryImport.add` takes. */
export function captureHistory(journal: Journal): StateCapture {
  const history = new PortableHistory({ ...journal.mark(0), changeBudget: 0 })
  const out = new Writer(64)
  let piece = 0
  const next = (): Uint8Array | undefined => {
    if (piece === history.pieces) return undefined
    out.reset()
    history.writeUndo(out, piece, history.blockOf(piece++)?.bytes)
    return out.view()
  }
  return { next, release: () => void (piece = history.pieces) }
}

export class HistoryImport {
  /** The oldest index at which the imported history can be read. */
  oldest: Index = 0
  readonly #store: KeyStore
  readonly #chunks: PortableChunks
  /** For each record, the position and the length of the next record of the same key. The length is 0 if there is none. */
  readonly #nextAt: number[] = []
  readonly #nextLength: number[] = []
  /** The previous values of side keys, by version and name. */
  readonly #sideRecords = new Map<string, Uint8Array>()
  readonly #before = new KeyState()
  readonly #after = new KeyState()
  readonly #meta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }

  constructor(store: KeyStore) {
    this.#store = store
    this.#chunks = new PortableChunks(store.history.journal.scratch)
  }

  /** Adds a piece: u53 oldest readable index · [chunk of undo records]. Throws a DecodeError if it is malformed. */
  add(piece: Uint8Array): void {
    const r = new Reader(piece)
    this.oldest = r.u53()
    if (r.at < r.end) this.#chunks.add(r.rest())
  }

  /**
   * Appends the history to an empty journal, merged with the snapshot's `changes` of all streams. The store must be
   * loaded, and must not change meanwhile.
   */
  *appendTo(journal: Journal, changes: Iterable<PortableRecord>): Generator<void, void, void> {
    yield* this.#link()
    const records = this.#chunks.take(this.oldest + 1)
    const allChanges = changes[Symbol.iterator]()
    let record = records.next().value
    let change = allChanges.next().value as PortableRecord | undefined
    let number = 0
    let pausedAt = journal.end
    for (let steps = 1; record !== undefined || change !== undefined; steps++) {
      const isPair =
        change !== undefined && change.index === record?.index && changeStream(change.b, change.start) === STREAM_KEYS
      // The undo records may reach further back than the changes.
      const isUndoOnly = (record?.index ?? Infinity) < (change?.index ?? Infinity)
      if (isPair || isUndoOnly) {
        this.#append(journal, record!, number++, isPair ? changeKind(change!.b, change!.start) : undefined)
        record = records.next().value
      } else appendPortable(journal, change!)
      if (!isUndoOnly) change = allChanges.next().value as PortableRecord | undefined
      if (steps % RECORDS_PER_STEP !== 0 && journal.end - pausedAt < BYTES_PER_STEP) continue
      pausedAt = journal.end
      yield
    }
  }

  /** Numbers the records, and links each to the next one of its key. */
  *#link(): Generator<void, void, void> {
    const newest = new Table()
    const value = new Uint8Array(4)
    for (const { b, start, end, at } of this.#chunks.records(this.oldest + 1)) {
      const number = this.#nextAt.push(0) - 1
      this.#nextLength.push(0)
      const key = keyOf(b, start)
      const handle = newest.find(key, 0, key.length)
      if (handle !== 0) {
        const previous = readU32(newest.pageOf(handle), newest.valueOffset(handle))
        this.#nextAt[previous] = at
        this.#nextLength[previous] = end - start
      }
      writeU32(value, 0, number)
      newest.put(handle, 1, key, 0, key.length, value, 0, value.length)
      if (isReserved(key, 0, key.length)) {
        const state = this.#read(b, start, this.#before)
        this.#sideRecords.set(`${state.version} ${key.join()}`, new Uint8Array(state.value))
      }
      if (number % RECORDS_PER_STEP === 0) yield
    }
  }

  /** `kind` is that of the change, if the snapshot still has it. */
  #append(journal: Journal, { b, start, index }: PortableRecord, number: number, kind: number | undefined): void {
    const store = this.#store
    const key = keyOf(b, start)
    const before = this.#read(b, start, this.#before)
    const nextLength = this.#nextLength[number]!
    const next = nextLength === 0 ? undefined : this.#chunks.read(this.#nextAt[number]!, nextLength)
    const handle = next === undefined ? store.keys.find(key, 0, key.length) : 0
    const after =
      next === undefined ? this.#after.present(store, handle, key, 0, key.length) : this.#read(next, 0, this.#after)
    const isFromSideKey = before.metaStart < 0 && this.#sideRecordOf(before, key) !== undefined
    const hasNewMeta = after.metaStart >= 0 || (handle !== 0 && store.etcd.enabled) || !!this.#sideRecordOf(after, key)
    const extensionBytes = isFromSideKey ? 2 * META_BYTES : hasNewMeta ? META_BYTES : 0
    const payloadAt = changeTopicEnd(b, start)
    const time = readU53(b, start + CHANGE_HEADER_BYTES + 8)
    const [flags, length] = [changeStream(b, start), before.valueEnd - payloadAt]
    journal.index = index
    const at = journal.openUndo(
      time,
      before.encodedKind,
      flags,
      before.version,
      extensionBytes,
      length,
      key.length,
      after.valueLength,
    )
    copyRange(b, payloadAt, before.valueEnd, journal.opened, at)
    if (isFromSideKey) writeMeta(this.#metaOf(before, key), journal.opened, at - META_BYTES)
    if (extensionBytes > 0) {
      if (handle !== 0) store.etcd.describe(handle, key, 0, key.length, this.#meta)
      writeMeta(handle !== 0 ? this.#meta : this.#metaOf(after, key), journal.opened, at - extensionBytes)
    }
    const changed = kind ?? (after.kind === KEY_MISSING ? CHANGE_DELETE : CHANGE_PUT)
    journal.change(STREAM_KEYS, changed, key, 0, key.length, valueOrGap(after, journal), 0, after.valueLength)
    if (after.stored !== undefined) journal.endChangeWith(after.stored.reference)
  }

  #read(b: Uint8Array, start: number, into: KeyState): KeyState {
    const version = readU53(b, start + CHANGE_HEADER_BYTES)
    const end = changeEnd(b, start)
    return into.decode(changeKind(b, start), changeStream(b, start), version, b, changeTopicEnd(b, start), end)
  }

  /** Returns the etcd fields of a state from a record. */
  #metaOf(state: KeyState, key: Uint8Array): KeyMeta {
    const meta = { createRevision: state.version, modRevision: state.version, version: 1, lease: 0n }
    if (state.metaStart >= 0) readMeta(state.bytes, state.metaStart, meta)
    else applySideRecord(this.#sideRecordOf(state, key) ?? EMPTY_BYTES, meta)
    return meta
  }

  /** Returns the value of the side key that was written together with this state of a key, if there was one. */
  #sideRecordOf({ kind, version }: KeyState, key: Uint8Array): Uint8Array | undefined {
    const { keys, history } = this.#store
    if (kind === KEY_MISSING || (this.#sideRecords.size === 0 && !history.sideKeys.exist)) return undefined
    const name = sideKeyOf(key)
    const handle = keys.find(name, 0, name.length)
    const isCurrent = handle !== 0 && keys.versionOf(handle) === version
    return isCurrent ? legacyRecordOf(keys, handle) : this.#sideRecords.get(`${version} ${name.join()}`)
  }
}

function keyOf(b: Uint8Array, start: number): Uint8Array {
  return b.subarray(start + CHANGE_HEADER_BYTES + PORTABLE_UNDO_HEAD_BYTES, changeTopicEnd(b, start))
}

/** If a value is damaged, the key history is dropped up to the journal's present entry. */
function valueOrGap(state: KeyState, journal: Journal): Uint8Array {
  try {
    return state.value
  } catch (error) {
    if (!(error instanceof ValueNotLoaded)) throw error
    journal.floor = Math.max(journal.floor, journal.index + 1)
    journal.undoFloor = Math.max(journal.undoFloor, journal.index + 1)
    return new Uint8Array(state.valueLength)
  }
}
