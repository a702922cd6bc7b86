// Writes the keys of a range's result, in one of the forms of replies.ts. A current key goes from its record to the reply
// without an object in between, and the size of a large value comes from its reference.
import { writeU32, writeU53, type Writer } from '@coppice/protocol'
import { keyAfter } from '../store/history/range-search.ts'
import type { KeyStore } from '../store/key-store.ts'
import { StoredKeyValue } from '../store/stored-value.ts'
import { COPIED_BYTES_SHIFT, countWork } from '../table/work.ts'
import { limitOf, ListForm, type KeyMeta, type KeyValue, type RangeRequest } from '../wire/etcd/model.ts'
import { beginProtobuf, endProtobuf, KVS_FIELD, protobufBytes } from '../wire/etcd/protobuf.ts'
import { beginKeyValue, KEY_VALUE_OVERHEAD } from '../wire/etcd/replies.ts'
import { metaOf, type VisitKey, type VisitRecord } from './views.ts'

export class KeyList {
  /** The limit has left out at least one key. */
  more = false
  /** Where the keys continue, if the limit or the size has ended the list. */
  next: Uint8Array | undefined
  readonly #store: KeyStore
  readonly #range: RangeRequest
  readonly #form: number
  readonly #limit: number
  readonly #maxBytes: number
  readonly #out: Writer
  readonly #countAt: number
  #count = 0
  /** The size of the keys as plain key-values, to which `#maxBytes` applies in every form. */
  #bytes = 0
  #measuredBytes = 0

  constructor(store: KeyStore, range: RangeRequest, maxBytes: number, out: Writer) {
    this.#store = store
    this.#range = range
    this.#form = range.form ?? ListForm.PLAIN
    this.#limit = limitOf(range)
    this.#maxBytes = this.#form === ListForm.SIZE ? Infinity : maxBytes
    this.#out = out
    out.u8(this.#form === ListForm.PLAIN ? 0 : this.#form)
    this.#countAt = out.grow(this.#form === ListForm.PLAIN ? 4 : 12)
  }

  /** Whether the keys exceed the size. As many as fit have been written, but always at least one. */
  get overflows(): boolean {
    return this.#bytes > this.#maxBytes
  }

  readonly add: VisitKey = (kv) => {
    if (!passesFilters(kv, this.#range)) return true
    const { key } = kv
    const valueBytes = this.#range.keysOnly ? 0 : (kv.stored ?? kv.value).length
    if (!this.#beginKey(kv, key, 0, key.length, valueBytes)) return false
    if (valueBytes > 0) this.#addValue(kv)
    return this.#endKey(kv, key, 0, key.length)
  }

  readonly addRecord: VisitRecord = (handle, b, start, end) => {
    const meta = metaOf(this.#store, handle, b, start, end)
    if (!passesFilters(meta, this.#range)) return true
    const valueBytes = this.#range.keysOnly ? 0 : this.#store.keys.valueLengthOf(handle)
    if (!this.#beginKey(meta, b, start, end, valueBytes)) return false
    if (valueBytes > 0) this.#addValueOf(handle)
    return this.#endKey(meta, b, start, end)
  }

  finish(): this {
    const out = this.#out
    const at = this.#countAt
    writeU32(out.buffer, at, this.#count)
    if (this.#form === ListForm.PROTOBUF) writeU53(out.buffer, at + 4, out.length - at - 12)
    else if (this.#form === ListForm.SIZE) writeU53(out.buffer, at + 4, this.#measuredBytes)
    return this
  }

  /** A measured list fails for a lost value, because no error can be reported once its response has begun. */
  #addValue(kv: KeyValue): void {
    const stored = kv instanceof StoredKeyValue ? kv.stored : undefined
    if (this.#form === ListForm.SIZE) this.#store.keys.values?.throwIfLost(stored?.reference)
    else if (stored === undefined) this.#out.raw(kv.value)
    else stored.writeTo(this.#out)
  }

  #addValueOf(handle: number): void {
    const { keys } = this.#store
    if (this.#form !== ListForm.SIZE) keys.writeValue(handle, this.#out)
    else if (keys.values !== undefined && keys.values.lost.size > 0) keys.values.throwIfLost(keys.namedValueOf(handle))
  }

  /** Returns false if the list ends before this key. */
  #beginKey(meta: KeyMeta, b: Uint8Array, start: number, end: number, valueBytes: number): boolean {
    const size = KEY_VALUE_OVERHEAD + end - start + valueBytes
    this.more = this.#count === this.#limit
    if (!this.more) this.#bytes += size
    if (this.more || (this.overflows && this.#count > 0)) {
      this.next = b.slice(start, end)
      return false
    }
    this.#count++
    if (this.#form === ListForm.SIZE) {
      this.#measuredBytes += protobufBytes(meta, end - start, valueBytes)
      return true
    }
    countWork(size >> COPIED_BYTES_SHIFT)
    if (this.#form === ListForm.PLAIN) beginKeyValue(this.#out, meta, b, start, end, valueBytes)
    else beginProtobuf(this.#out, KVS_FIELD, meta, b, start, end, valueBytes)
    return true
  }

  /** Returns false if the list ends after this key. */
  #endKey(meta: KeyMeta, b: Uint8Array, start: number, end: number): boolean {
    if (this.#form === ListForm.PROTOBUF) endProtobuf(this.#out, meta)
    if (this.overflows) this.next = keyAfter(b.subarray(start, end))
    return !this.overflows
  }
}

export function passesFilters({ modRevision, createRevision }: KeyMeta, range: RangeRequest): boolean {
  return (
    modRevision >= range.minModRevision &&
    createRevision >= range.minCreateRevision &&
    (range.maxModRevision === 0 || modRevision <= range.maxModRevision) &&
    (range.maxCreateRevision === 0 || createRevision <= range.maxCreateRevision)
  )
}
