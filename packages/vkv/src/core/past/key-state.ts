// The state of a key at some index: its value, expiry time and session. Instances are reused, so that scanning many
// keys allocates nothing.
import { EMPTY_BYTES, readU53, type Index, type Millis, type Writer } from '@coppice/protocol'
import type { EtcdState } from '../etcd/state.js'
import type { Lifetimes } from '../lifetimes/lifetimes.js'
import type { MergeTable } from '../merges/merge-table.js'
import { compareBytes } from '../table/compare-bytes.js'
import type { Table } from '../table/table.js'

export const KEY_MISSING = 0
export const KEY_PLAIN = 1
/** A key with a TTL, a session, or both. */
export const KEY_LASTING = 2
export const KEY_MERGEABLE = 3

/**
 * Two expiry times count as equal if they differ by less than this many ms. When a client restores a key's earlier
 * state, the TTL is only this precise.
 */
const SAME_END_MS = 1_000

/** The tables that hold the current state of keys. */
export interface Keys {
  readonly keys: Table
  readonly lifetimes: Lifetimes
  readonly merges: MergeTable
  readonly etcd: EtcdState
}

export class KeyState {
  kind = KEY_MISSING
  /** The key's version, or 0 if it is missing. */
  version: Index = 0
  /** The expiry in log time, or 0 if the key has no TTL. */
  expiry: Millis = 0
  /** The key's session, or 0 if it has none. */
  session: Index = 0
  typeVersion = 0
  type: Uint8Array = EMPTY_BYTES
  /** The buffer that holds the value. Valid until the next change of the store. */
  bytes: Uint8Array = EMPTY_BYTES
  valueStart = 0
  valueEnd = 0
  /** The offset in `bytes` of the etcd fields of a history record, or -1 if it has none. */
  metaStart = -1

  /** Loads the current state of the key b[start, end). `handle` is its record, or 0 if it is missing. */
  present({ keys, lifetimes, merges }: Keys, handle: number, b: Uint8Array, start: number, end: number): this {
    this.clear(KEY_MISSING)
    if (handle === 0) return this
    this.kind = KEY_PLAIN
    this.version = keys.versionOf(handle)
    const large = keys.largeOf(handle)
    if (large !== undefined) {
      this.bytes = large
      this.valueEnd = large.length
    } else {
      this.bytes = keys.pageOf(handle)
      this.valueStart = keys.valueOffset(handle)
      this.valueEnd = this.valueStart + keys.valueLengthOf(handle)
    }
    const lasting = lifetimes.table.count === 0 ? 0 : lifetimes.table.find(b, start, end)
    if (lasting !== 0) {
      const page = lifetimes.table.pageOf(lasting)
      const at = lifetimes.table.valueOffset(lasting)
      this.kind = KEY_LASTING
      this.expiry = readU53(page, at)
      this.session = readU53(page, at + 8)
    } else if (merges.has(b, start, end)) {
      this.kind = KEY_MERGEABLE
      ;({ typeVersion: this.typeVersion, type: this.type } = merges.typeOf(b, start, end))
    }
    return this
  }

  clear(kind: number): void {
    this.kind = kind
    this.version = 0
    this.expiry = 0
    this.session = 0
    this.typeVersion = 0
    this.type = EMPTY_BYTES
    this.bytes = EMPTY_BYTES
    this.valueStart = 0
    this.valueEnd = 0
    this.metaStart = -1
  }

  get valueLength(): number {
    return this.valueEnd - this.valueStart
  }

  writeValue(out: Writer): void {
    out.rawRange(this.bytes, this.valueStart, this.valueEnd)
  }

  /** Returns whether two states are equal apart from their versions. */
  equals(other: KeyState): boolean {
    const endsAlike = Math.abs(this.expiry - other.expiry) < SAME_END_MS
    if (this.kind !== other.kind || !endsAlike || this.session !== other.session) return false
    if (this.typeVersion !== other.typeVersion || compare(this.type, other.type) !== 0) return false
    const { bytes, valueStart, valueEnd } = other
    return compareBytes(this.bytes, this.valueStart, this.valueEnd, bytes, valueStart, valueEnd) === 0
  }
}

function compare(a: Uint8Array, b: Uint8Array): number {
  return compareBytes(a, 0, a.length, b, 0, b.length)
}
