// The quotas of prefixes (vkv/12; PROTOCOL 5 R4). Keys, jobs and their errors count towards them. Only the limits are replicated.
// Each replica counts the usage for itself, and only the primary's admission acts on it, so a wrong count cannot make
// replicas diverge.
//
//   u8 QUOTA · prefix → u53 limit        stored in the `settings` table
import { firstWhere, readU53, writeU53, type Index } from '@coppice/protocol'
import { compareBytes } from '../table/compare-bytes.ts'
import { PrefixTree } from '../table/prefix-tree.ts'
import type { Table } from '../table/table.ts'
import { compareKeys } from '../wire/etcd/model.ts'
import { countedBytes, MAX_QUOTAS, type ListedQuota } from '../wire/quotas.ts'
import { QUOTA_CHANGED, QUOTA_NOT_FOUND, QUOTA_TOO_MANY } from '../wire/quotas.ts'

const QUOTA = Uint8Array.of(1)
/** The number of existing keys that one log entry or one query counts for new quotas. */
export const COUNTED_KEYS_PER_STEP = 8_192

class Quota implements ListedQuota {
  readonly prefix: Uint8Array
  limit: number
  /** Invariant: the counted bytes of all keys with the prefix that sort before `uncountedTable` and `uncountedFrom`. */
  used = 0
  uncountedTable = 0
  /** Undefined once all keys are counted. */
  uncountedFrom: Uint8Array | undefined

  constructor(prefix: Uint8Array, limit: number) {
    this.prefix = prefix
    this.limit = limit
    this.uncountedFrom = prefix
  }

  get isCounting(): boolean {
    return this.uncountedFrom !== undefined
  }
}

export class Quotas {
  readonly #settings: Table
  readonly #tables: readonly Table[]
  readonly #extraBytesOf: (table: Table, handle: number) => number
  /** Sorted by prefix. */
  readonly #all: Quota[] = []
  /** The same quotas, for lookups by key. */
  readonly #tree = new PrefixTree<Quota>()
  /** The quotas whose existing keys have yet to be counted. */
  readonly #counting = new Set<Quota>()
  /** The quotas whose usage has reached their limit. */
  readonly #full = new Set<Quota>()

  /** `extraBytesOf` returns what a record counts besides its key and value. A change of that must call its table's `onResize`. */
  constructor(settings: Table, tables: readonly Table[], extraBytesOf: (table: Table, handle: number) => number) {
    this.#extraBytesOf = extraBytesOf
    this.#settings = settings
    this.#tables = tables
  }

  get all(): readonly ListedQuota[] {
    return this.#all
  }

  get counting(): Iterable<ListedQuota> {
    return this.#counting
  }

  /** Whether `countSome` has work left. */
  get isCounting(): boolean {
    return this.#counting.size > 0
  }

  get isAnyFull(): boolean {
    return this.#full.size > 0
  }

  /** Sets the quota of a prefix, or removes it if `limit` is 0. Returns the status of the reply. */
  set(index: Index, prefix: Uint8Array, limit: number): number {
    const name = Uint8Array.of(...QUOTA, ...prefix)
    const handle = this.#settings.find(name, 0, name.length)
    if (handle === 0 && limit === 0) return QUOTA_NOT_FOUND
    if (handle === 0 && this.#all.length >= MAX_QUOTAS) return QUOTA_TOO_MANY
    const at = firstWhere(this.#all, (each) => compareKeys(each.prefix, prefix) >= 0)
    if (handle === 0) this.#add(at, name, limit)
    const quota = this.#all[at]!
    if (limit === 0) {
      this.#settings.remove(handle, index)
      this.#all.splice(at, 1)
      this.#tree.delete(prefix)
      this.#counting.delete(quota)
      this.#full.delete(quota)
    } else {
      const value = new Uint8Array(8)
      writeU53(value, 0, limit)
      this.#settings.put(handle, index, name, 0, name.length, value, 0, value.length)
      quota.limit = limit
      this.#checkFull(quota)
    }
    this.#link()
    this.countSome()
    return QUOTA_CHANGED
  }

  /** Reads the limits and counts their usage, after a snapshot has been loaded. */
  loaded(): void {
    const settings = this.#settings
    settings.scan(QUOTA, 0, QUOTA.length, false, (handle) => {
      const isQuota = settings.hasPrefix(handle, QUOTA, 0, QUOTA.length)
      if (isQuota) this.#add(this.#all.length, settings.keyOf(handle), readU53(settings.valueOf(handle), 0))
      return isQuota
    })
    this.#link()
    while (this.isCounting) this.countSome()
  }

  /** Counts a bounded number of the keys that existed before their quotas. Writes may happen between two calls. */
  countSome(): void {
    let left = COUNTED_KEYS_PER_STEP
    for (const quota of this.#counting) {
      const { prefix } = quota
      while (quota.uncountedFrom !== undefined && left >= 0) {
        const keys = this.#tables[quota.uncountedTable]!
        const from = quota.uncountedFrom
        keys.scan(from, 0, from.length, false, (handle) => {
          if (!keys.hasPrefix(handle, prefix, 0, prefix.length)) return false
          if (left-- === 0) quota.uncountedFrom = keys.keyOf(handle)
          else
            quota.used += countedBytes(
              keys.keyLengthOf(handle),
              keys.valueLengthOf(handle) + this.#extraBytesOf(keys, handle),
            )
          return left >= 0
        })
        if (left >= 0) quota.uncountedFrom = ++quota.uncountedTable < this.#tables.length ? prefix : undefined
      }
      this.#checkFull(quota)
      if (quota.isCounting) return
      this.#counting.delete(quota)
    }
  }

  /** Returns the innermost full quota that has the key b[start, end) under its prefix, and that `refuses`. */
  fullOneOf(
    b: Uint8Array,
    start: number,
    end: number,
    refuses: (quota: ListedQuota) => boolean,
  ): ListedQuota | undefined {
    for (let node = this.#tree.innermost(b, start, end); node !== undefined; node = node.parent)
      if (node.item !== undefined && node.item.used >= node.item.limit && refuses(node.item)) return node.item
    return undefined
  }

  /** The bytes that can be added under this name until a quota is full. It is negative beyond that. */
  roomOf(name: Uint8Array): number {
    let room = Infinity
    for (let node = this.#tree.innermost(name, 0, name.length); node !== undefined; node = node.parent)
      if (node.item !== undefined) room = Math.min(room, node.item.limit - node.item.used)
    return room
  }

  #add(at: number, rowName: Uint8Array, limit: number): void {
    const quota = new Quota(rowName.subarray(QUOTA.length), limit)
    this.#all.splice(at, 0, quota)
    this.#tree.set(quota.prefix, quota)
    this.#counting.add(quota)
  }

  /** Without quotas, writes pay nothing for them. */
  #link(): void {
    for (const [number, table] of this.#tables.entries())
      table.onResize = this.#all.length === 0 ? undefined : this.#onResize.bind(this, number)
  }

  #onResize(table: number, b: Uint8Array, start: number, end: number, keys: number, valueBytes: number): void {
    const bytes = keys * countedBytes(end - start, 0) + valueBytes
    if (bytes === 0) return
    for (let node = this.#tree.innermost(b, start, end); node !== undefined; node = node.parent) {
      const quota = node.item
      if (quota === undefined) continue
      const from = quota.uncountedFrom
      if (
        from !== undefined &&
        (table - quota.uncountedTable || compareBytes(b, start, end, from, 0, from.length)) >= 0
      )
        continue
      const wasFull = quota.used >= quota.limit
      quota.used += bytes
      if (wasFull !== quota.used >= quota.limit) this.#checkFull(quota)
    }
  }

  #checkFull(quota: Quota): void {
    if (quota.used >= quota.limit) this.#full.add(quota)
    else this.#full.delete(quota)
  }
}
