// A versioned map from bytes to bytes, with records in a slab, a hash index for lookups and a B+tree for ranges. The
// table also tracks the versions of deletes, because a read of a missing key depends on them. Before a record changes,
// the table notifies any snapshot or hash computation in progress. The tables of keys and of jobs may keep their large values in the
// value files (PROTOCOL 7 V1), which changes no result of any method.
import { assert, copyOfRange, copyRange, type BytesPort, type Index, type Writer } from '@coppice/protocol'
import type { NamedValue, ValueRef, ValueStore } from '@coppice/replica'
import { HashIndex, hashKey } from './hash-index.ts'
import { compareBytes } from './compare-bytes.ts'
import { KeyOrder } from './key-order.ts'
import { MAX_SLOT_BYTES, RECORD_HEADER, Slab } from './slab.ts'
import { CHANGE_WORK, COMPARED_BYTES_SHIFT, COPIED_BYTES_SHIFT, countWork, FIND_WORK } from './work.ts'

/** The number of hash bits that select a bucket of `#deletedByHash`. */
const DELETED_BITS = 12
/** The number of loaded records that are added to the hash index together. */
const LOAD_BATCH = 512
/** No value has this length. */
const NEVER_STORED = 2 ** 30 - 1
/** Takes the results of prefetching reads, which the compiler would otherwise remove. */
const touched = new Int32Array(1)

/** Called for every record that is about to be changed or removed. */
export type ChangeListener = (handle: number) => void

export class Table {
  #values: ValueStore | undefined
  /** The length from which a value belongs in the value files. */
  #minStoredBytes = NEVER_STORED
  readonly #slab = new Slab()
  readonly #index = new HashIndex(this.#slab)
  readonly #order = new KeyOrder(this.#slab)
  /** The version of the last delete of any key in each hash bucket. */
  readonly #deletedByHash = new Float64Array(1 << DELETED_BITS)
  /**
   * The version of the last delete before the loaded snapshot. A snapshot stores only this one number instead of a
   * delete version per key.
   */
  #deletedFloor: Index = 0
  /** The version of the last delete. */
  lastDelete: Index = 0
  /** Called before the key b[start, end) changes, with the change in the number of keys and in the value's size. */
  onResize: ((b: Uint8Array, start: number, end: number, keys: number, valueBytes: number) => void) | undefined
  readonly #listeners: ChangeListener[] = []
  /** All listeners combined into one function. */
  #onChange: ChangeListener | undefined
  /** True while the listeners are notified of a removal, until one of them keeps the record. */
  #mayKeep = false
  /** The hash of the key of the last `find`. */
  #hash = 0
  /** The hashes and handles of loaded records that are not in the hash index yet, as pairs of signed integers. */
  #loaded: number[] = []

  get values(): ValueStore | undefined {
    return this.#values
  }

  /** Lets an empty table keep its large values in the value files. */
  storeValuesIn(values: ValueStore): void {
    assert(this.count === 0 && values.storedBytes + values.residentBytes === 0, 'the value files serve one state')
    this.#values = values
    this.#minStoredBytes = values.minBytes
  }

  /** Adds a value to the value files if it belongs there. The result must be passed to `put`. */
  store(value: Uint8Array, start: number, end: number): ValueRef | undefined {
    if (end - start < this.#minStoredBytes) return undefined
    return this.#values!.offer(value, start, end)
  }

  /** Returns the place of the record's value if it is in the value files. */
  referenceOf(handle: number): ValueRef | undefined {
    return this.#slab.referenceOf(handle)
  }

  /** Like `referenceOf`, with the name by which other replicas find the value. */
  namedValueOf(handle: number): NamedValue | undefined {
    const stored = this.#slab.referenceOf(handle)
    if (stored === undefined) return undefined
    const { address, length, crc } = stored
    const key = copyOfRange(this.pageOf(handle), this.keyOffset(handle), this.valueOffset(handle))
    return { address, length, crc, key, version: this.versionOf(handle) }
  }

  /** Writes the unchanged value of a key to a new place in the value files. Listeners see no change. */
  relocate(key: Uint8Array, value?: Uint8Array): void {
    const values = this.#values!
    const handle = this.find(key, 0, key.length)
    assert(handle !== 0, 'only an existing value is relocated')
    value ??= this.valueOf(handle)
    countWork(CHANGE_WORK + (value.length >> COPIED_BYTES_SHIFT))
    const stored = values.add(value, 0, value.length)
    const { crc } = this.referenceOf(handle) ?? stored
    assert(stored.length === this.valueLengthOf(handle) && stored.crc === crc, 'relocating does not change a value')
    this.#release(handle)
    values.storedBytes += stored.length
    this.#move(handle, this.#slab.addReference(this.versionOf(handle), key, 0, key.length, stored))
  }

  /** Frees the memory that relocated values have left. */
  trim(): void {
    this.#slab.trim()
  }

  /** Discards a reply from the offset `length` on. A writer that `writeValue` has used is shortened in no other way. */
  rewind(out: Writer, length: number): void {
    out.length = length
    if (out === this.#values?.job.reply.out) this.#values.job.reply.rewind()
  }

  get count(): number {
    return this.#index.count
  }

  /** The bytes used by the table's records. */
  get usedBytes(): number {
    return this.#slab.usedBytes
  }

  /** The bytes allocated for future records. */
  get spareBytes(): number {
    return this.#slab.spareBytes
  }

  /** Calls `listener` before every change of a record. Returns a function that removes the listener. */
  listen(listener: ChangeListener): () => void {
    const listeners = this.#listeners
    const update = (): void => {
      const [only, ...others] = listeners
      this.#onChange = others.length === 0 ? only : (handle) => listeners.forEach((each) => each(handle))
    }
    listeners.push(listener)
    update()
    return () => {
      listeners.splice(listeners.indexOf(listener), 1)
      update()
    }
  }

  /** Returns the handle of the key's record, or 0 if it is missing. Valid until the table next changes. */
  find(key: Uint8Array, start: number, end: number): number {
    countWork(FIND_WORK + ((end - start) >> COMPARED_BYTES_SHIFT))
    this.#hash = hashKey(key, start, end)
    return this.#index.find(this.#hash, key, start, end)
  }

  /** Loads the records with the first `count` of these key hashes into the CPU cache. Overwrites `hashes`. */
  prefetch(hashes: Uint32Array, count: number): void {
    const index = this.#index
    const slab = this.#slab
    // The first and the last loop miss the cache once per key, and have no branch that depends on the missed data.
    for (let i = 0; i < count; i++) touched[0]! ^= index.touch(hashes[i]!)
    for (let i = 0; i < count; i++) hashes[i] = index.probable(hashes[i]!)
    for (let i = 0; i < count; i++) hashes[i] = slab.touch(hashes[i]!)
  }

  /**
   * Returns the log index on which the result "key is missing" depends, for the key of the last `find`. That index is
   * at least the index of the key's deletion. Deletes are tracked per hash bucket, and there are 4,096 buckets, so a
   * read of a missing key rarely waits for an unrelated delete.
   */
  missingVersion(): Index {
    return Math.max(this.#deletedFloor, this.#deletedByHash[this.#hash >>> (32 - DELETED_BITS)]!)
  }

  /**
   * Inserts or overwrites a key. The most recent call of `find` must have been for this key, and `handle` must be its
   * result.
   */
  put(
    handle: number,
    version: Index,
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    stored?: ValueRef,
  ): void {
    const oldBytes = handle === 0 ? 0 : this.#slab.valueLengthOf(handle)
    this.onResize?.(key, keyStart, keyEnd, handle === 0 ? 1 : 0, valueEnd - valueStart - oldBytes)
    // The count includes the copy of the old value that the history takes.
    const bytes = valueEnd - valueStart + oldBytes
    countWork(CHANGE_WORK + (bytes >> COPIED_BYTES_SHIFT))
    const slab = this.#slab
    if (bytes >= this.#minStoredBytes) {
      if (handle !== 0) this.#release(handle)
      this.#count(valueEnd - valueStart, stored)
    }
    if (handle !== 0) {
      this.#onChange?.(handle)
      const isReplaced =
        stored === undefined
          ? slab.replace(handle, version, value, valueStart, valueEnd)
          : slab.replaceReference(handle, version, stored)
      if (isReplaced) return
    }
    const added =
      stored === undefined
        ? slab.add(version, key, keyStart, keyEnd, value, valueStart, valueEnd)
        : slab.addReference(version, key, keyStart, keyEnd, stored)
    if (handle !== 0) return this.#move(handle, added)
    this.#index.add(this.#hash, added)
    this.#order.add(added)
  }

  #move(handle: number, moved: number): void {
    this.#index.move(this.#hash, handle, moved)
    this.#order.move(handle, moved)
    this.#slab.free(handle)
  }

  /** Counts a new value among the large ones, if it is one. */
  #count(length: number, stored: ValueRef | undefined): void {
    assert(stored === undefined || stored.length === length, 'a reference has the length of its value')
    if (stored !== undefined) this.#values!.storedBytes += length
    else if (length >= this.#minStoredBytes) this.#values!.residentBytes += length
  }

  /** The inverse of `#count`. */
  #release(handle: number): void {
    const length = this.#slab.valueLengthOf(handle)
    if (length < this.#minStoredBytes) return
    const stored = this.#slab.referenceOf(handle)
    if (stored !== undefined) return this.#values!.release(stored)
    this.#values!.residentBytes -= length
    assert(this.#values!.residentBytes >= 0, 'every large value in memory has been counted')
  }

  /** Prepares an empty table for `count` calls of `load`. */
  reserve(count: number): void {
    this.#index.reserve(count)
  }

  /**
   * Inserts a record of a snapshot, but not into the hash index. Call `indexLoaded` before any other method. Returns
   * false if the key exists already, in which case the table must be discarded. `view` covers `b`, which lacks a
   * `stored` value.
   */
  load(
    version: Index,
    b: Uint8Array,
    view: DataView,
    keyStart: number,
    keyEnd: number,
    valueStart: number,
    valueEnd: number,
    stored?: ValueRef,
  ): boolean {
    const hash = hashKey(b, keyStart, keyEnd)
    this.#count(valueEnd - valueStart, stored)
    const handle =
      stored !== undefined
        ? this.#slab.addReference(version, b, keyStart, keyEnd, stored)
        : this.#slab.load(version, b, view, keyStart, keyEnd, valueStart, valueEnd)
    if (!this.#order.load(handle)) return false
    if (this.#loaded.push(hash | 0, handle | 0) >= 2 * LOAD_BATCH) this.indexLoaded()
    return true
  }

  /** Adds the loaded records to the hash index. Doing so in batches lets the CPU overlap their cache misses. */
  indexLoaded(): void {
    const index = this.#index
    const loaded = this.#loaded
    for (let i = 0; i < loaded.length; i += 2) touched[0]! ^= index.touch(loaded[i]! >>> 0)
    for (let i = 0; i < loaded.length; i += 2) index.add(loaded[i]! >>> 0, loaded[i + 1]! >>> 0)
    this.#loaded = []
  }

  /**
   * Removes a key. The most recent call of `find` must have been for this key, and `handle` must be its result, which
   * must not be 0.
   */
  remove(handle: number, version: Index): void {
    countWork(CHANGE_WORK + (this.#slab.valueLengthOf(handle) >> COPIED_BYTES_SHIFT))
    this.onResize?.(
      this.pageOf(handle),
      this.keyOffset(handle),
      this.valueOffset(handle),
      -1,
      -this.valueLengthOf(handle),
    )
    this.#release(handle)
    this.#mayKeep = true
    this.#onChange?.(handle)
    this.#order.remove(handle, version)
    this.#index.remove(this.#hash, handle)
    if (this.keepRemoved()) this.#slab.free(handle)
    this.#deletedByHash[this.#hash >>> (32 - DELETED_BITS)] = version
    this.lastDelete = version
  }

  /**
   * Lets a listener take over the record that is being removed, which then stays readable until `freeRemoved`. Returns
   * false if the record is being overwritten instead, or has been taken already.
   */
  keepRemoved(): boolean {
    const mayKeep = this.#mayKeep
    this.#mayKeep = false
    return mayKeep
  }

  freeRemoved(handle: number): void {
    this.#slab.free(handle)
  }

  versionOf(handle: number): Index {
    return this.#slab.versionOf(handle)
  }

  valueLengthOf(handle: number): number {
    return this.#slab.valueLengthOf(handle)
  }

  keyLengthOf(handle: number): number {
    return this.#slab.keyLengthOf(handle)
  }

  writeKey(handle: number, out: Writer): void {
    const at = this.#slab.offsetOf(handle) + RECORD_HEADER
    out.rawRange(this.#slab.bytesOf(handle), at, at + this.#slab.keyLengthOf(handle))
  }

  /** In a reply, a value from the value files is filled in later. Other reads of it may throw ValueNotLoaded. */
  writeValue(handle: number, out: Writer): void {
    const stored = this.namedValueOf(handle)
    if (stored !== undefined) return this.#values!.job.writeTo(stored, out)
    const large = this.#slab.largeOf(handle)
    if (large !== undefined) return out.raw(large)
    const n = this.#slab.valueLengthOf(handle)
    const from = this.valueOffset(handle)
    const to = out.grow(n)
    copyRange(this.#slab.bytesOf(handle), from, from + n, out.buffer, to)
  }

  /** See `Slab.copyWords`. The value must be in the record's slot. */
  copyWords(handle: number, length: number, to: DataView, at: number): void {
    this.#slab.copyWords(handle, length, to, at)
  }

  /** Returns a view of the value, which the table's next change may overwrite. A large value is never overwritten. */
  valueOf(handle: number): Uint8Array {
    const large = this.largeOf(handle)
    if (large !== undefined) return large
    const at = this.valueOffset(handle)
    return this.#slab.bytesOf(handle).subarray(at, at + this.#slab.valueLengthOf(handle))
  }

  /** Returns the value unless it is in the record's slot. Its buffer is never overwritten. */
  largeOf(handle: number): Uint8Array | undefined {
    const stored = this.namedValueOf(handle)
    return stored === undefined ? this.#slab.largeOf(handle) : this.#values!.job.read(stored)
  }

  keyOf(handle: number): Uint8Array {
    const at = this.keyOffset(handle)
    return this.#slab.bytesOf(handle).slice(at, at + this.#slab.keyLengthOf(handle))
  }

  /** Returns the page that holds the record, for reading small values with a fixed layout in place. */
  pageOf(handle: number): Uint8Array {
    return this.#slab.bytesOf(handle)
  }

  /** Returns the offset of the key in `pageOf(handle)`. A small value directly follows the key. */
  keyOffset(handle: number): number {
    return this.#slab.offsetOf(handle) + RECORD_HEADER
  }

  valueOffset(handle: number): number {
    return this.#slab.offsetOf(handle) + RECORD_HEADER + this.#slab.keyLengthOf(handle)
  }

  valueEquals(handle: number, other: Uint8Array, start: number, end: number): boolean {
    const length = end - start
    if (this.#slab.valueLengthOf(handle) !== length) return false
    countWork(length >> COMPARED_BYTES_SHIFT)
    const stored = this.#slab.referenceOf(handle)
    if (stored !== undefined && !this.#values!.matches(stored, other, start)) return false
    const large = this.largeOf(handle)
    const bytes = large ?? this.#slab.bytesOf(handle)
    const at = (large === undefined ? this.valueOffset(handle) : 0) - start
    let i = start
    if (large !== undefined) {
      const [mine, theirs] = [
        new DataView(large.buffer, large.byteOffset),
        new DataView(other.buffer, other.byteOffset),
      ]
      for (; i + 4 <= end; i += 4) if (mine.getInt32(at + i, true) !== theirs.getInt32(i, true)) return false
    }
    for (; i < end; i++) if (bytes[at + i] !== other[i]) return false
    return true
  }

  /**
   * Visits records in order, starting at the first key ≥ the given key (> if `after`). Returns the version of the last
   * delete that may have removed a key from the visited interval.
   */
  scan(key: Uint8Array, start: number, end: number, after: boolean, visit: (handle: number) => boolean): Index {
    return Math.max(this.#deletedFloor, this.#order.scan(key, start, end, after, visit))
  }

  /** Like `scan`, but descending from the last key < the given key. An empty key means the end of the table. */
  scanBack(key: Uint8Array, start: number, end: number, visit: (handle: number) => boolean): Index {
    return Math.max(this.#deletedFloor, this.#order.scanBack(key, start, end, visit))
  }

  /** Counts the keys ≥ the lower bound (> if `after`) and < the upper bound. An empty upper bound means no limit. */
  countKeys(b: Uint8Array, start: number, startEnd: number, after: boolean, end: number, endEnd: number): number {
    return this.#order.count(b, start, startEnd, after, end, endEnd)
  }

  /** Compares the record's key with key[start, end), and returns a negative number, zero or a positive number. */
  compareKey(handle: number, key: Uint8Array, start = 0, end = key.length): number {
    const at = this.#slab.offsetOf(handle) + RECORD_HEADER
    return compareBytes(this.#slab.bytesOf(handle), at, at + this.#slab.keyLengthOf(handle), key, start, end)
  }

  /** Returns whether the record's key begins with the given bytes. */
  hasPrefix(handle: number, prefix: Uint8Array, start: number, end: number): boolean {
    if (this.#slab.keyLengthOf(handle) < end - start) return false
    const bytes = this.#slab.bytesOf(handle)
    const at = this.#slab.offsetOf(handle) + RECORD_HEADER - start
    for (let i = start; i < end; i++) if (bytes[at + i] !== prefix[i]) return false
    return true
  }

  /**
   * Sets the version of the last delete before a loaded snapshot. The snapshot records nothing else about earlier
   * deletes.
   */
  setDeletedFloor(version: Index): void {
    this.#deletedFloor = version
    this.lastDelete = version
  }

  /** Returns a CRC of the key and the value. */
  crcOf(handle: number, bytes: BytesPort): number {
    const large = this.#slab.largeOf(handle)
    const at = this.#slab.offsetOf(handle) + RECORD_HEADER
    const valueLength = this.#slab.valueLengthOf(handle)
    const keyLength = this.#slab.keyLengthOf(handle)
    const stored = this.#slab.referenceOf(handle)
    const inSlot = keyLength + ((large ?? stored) === undefined ? valueLength : 0)
    const crc = bytes.crc32(this.#slab.bytesOf(handle), at, at + inSlot)
    if (RECORD_HEADER + keyLength + valueLength > MAX_SLOT_BYTES)
      return Math.imul(crc, 31) ^ (stored?.crc ?? bytes.crc32(large!, 0, valueLength))
    return stored === undefined ? crc : this.#values!.extendCrc(crc, stored)
  }
}
