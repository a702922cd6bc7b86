// Gives the history the etcd fields of keys that the gateway of vkv/6 and earlier wrote (etcd-legacy.ts). That gateway
// put a key's side key right after the key, in the same entry. When a session ends, the side key is removed first.
import type { Index } from '@coppice/protocol'
import type { Journal, Position } from '@coppice/replica'
import { Table } from '../../table/table.ts'
import { compareKeys, type KeyMeta } from '../../wire/etcd/model.ts'
import { RESERVED_START } from '../../wire/etcd/reserved-keys.ts'
import { applySideRecord, legacyRecordOf, sideKeyOf } from '../migrations/etcd-legacy.ts'
import { readMeta, writeMeta } from '../etcd-state.ts'
import type { Keys } from './key-state.ts'

export class SideKeys {
  /** False as long as the store is known to have no side keys. */
  exist = false
  readonly #store: Keys
  /** The newest put, and the place of its etcd fields in the journal. */
  #put: { readonly index: Index; readonly name: Uint8Array; readonly end: Position; readonly at: number } | undefined
  /** The side keys that the entry `index` has removed. */
  #ended: { readonly index: Index; readonly keys: Table } | undefined

  constructor(store: Keys) {
    this.#store = store
  }

  /** Must be called after the keys have been loaded from a snapshot. */
  loaded(): void {
    const { keys } = this.#store
    const { length } = RESERVED_START
    keys.scan(RESERVED_START, 0, length, false, (handle) => {
      this.exist = keys.hasPrefix(handle, RESERVED_START, 0, length)
      return false
    })
  }

  /** Notes that the journal's newest record is a put of `key`, whose etcd fields are at offset `at`. */
  afterPut({ index, end }: Journal, key: Uint8Array, at: number): void {
    this.#put = { index, name: sideKeyOf(key), end, at }
  }

  /** Called before a reserved key is recorded. `record` is its new value, or undefined if it is being removed. */
  onChange({ index, end, opened }: Journal, handle: number, name: Uint8Array, record: Uint8Array | undefined): void {
    this.exist = true
    const put = this.#put
    if (record === undefined) return this.#end(index, handle, name)
    // Only the journal's newest record may be amended.
    if (put?.index !== index || put.end !== end || compareKeys(put.name, name) !== 0) return
    const meta: KeyMeta = { createRevision: 0, modRevision: 0, version: 0, lease: 0n }
    readMeta(opened, put.at, meta)
    applySideRecord(record, meta)
    writeMeta(meta, opened, put.at)
  }

  /** Corrects the fields of a key of this version, if entry `index` has already removed its side key. */
  describeEnded(index: Index, version: Index, key: Uint8Array, into: KeyMeta): void {
    if (this.#ended?.index !== index) return void (this.#ended = undefined)
    const { keys } = this.#ended
    const name = sideKeyOf(key)
    const handle = keys.find(name, 0, name.length)
    if (handle !== 0 && keys.versionOf(handle) === version) applySideRecord(legacyRecordOf(keys, handle), into)
  }

  #end(index: Index, handle: number, name: Uint8Array): void {
    if (this.#ended?.index !== index) this.#ended = { index, keys: new Table() }
    const { keys } = this.#store
    const ended = this.#ended.keys
    const value = legacyRecordOf(keys, handle)
    ended.put(ended.find(name, 0, name.length), keys.versionOf(handle), name, 0, name.length, value, 0, value.length)
  }
}
