// The state of a key at some index: its value, expiry time and session. Instances are reused, so that scanning many
// keys allocates nothing.
import { assert, copyRange, EMPTY_BYTES, readU32, readU53, writeU32, writeU53 } from '@coppice/protocol'
import type { Index, Millis, Writer } from '@coppice/protocol'
import { UNDO } from '@coppice/replica'
import { compareBytes } from '../../table/compare-bytes.ts'
import { StoredValue } from '../stored-value.ts'
import type { Table } from '../../table/table.ts'
import { readU16 } from '../../wire/operation-parts.ts'
import { KEY_LASTING, KEY_MERGEABLE, KEY_MISSING, KEY_PLAIN, KEY_WITH_RULE } from '../../wire/replies/past-replies.ts'
import { META_BYTES, type EtcdState } from '../etcd-state.ts'
import type { Lifetimes } from '../lifetimes/lifetimes.ts'
import type { MergeTable } from '../merge-table.ts'

/** The bytes of an encoded state that precede the value of a key with a TTL or session. */
const LASTING_BYTES = 16
/** The bytes of an encoded state that precede the type of a mergeable key. */
const TYPE_HEAD_BYTES = 6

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
  /** The log time of the entry being applied. */
  readonly elapsedMs: Millis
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
  /** Empty if the key has no rule, or if a record from before vkv/14 does not name it. */
  rule: Uint8Array = EMPTY_BYTES
  /** The buffer that holds the value. Valid until the next change of the store. */
  bytes: Uint8Array = EMPTY_BYTES
  valueStart = 0
  valueEnd = 0
  /** Set if the value is not in `bytes`, but in the value files. */
  stored: StoredValue | undefined
  /** The offset in `bytes` of the etcd fields of a previous state, or -1 if none were recorded. */
  metaStart = -1

  /** Loads the current state of the key b[start, end). `handle` is its record, or 0 if it is missing. */
  present({ keys, lifetimes, merges }: Keys, handle: number, b: Uint8Array, start: number, end: number): this {
    this.clear(KEY_MISSING)
    if (handle === 0) return this
    this.kind = KEY_PLAIN
    this.version = keys.versionOf(handle)
    this.stored = StoredValue.of(keys, handle)
    const large = this.stored === undefined ? keys.largeOf(handle) : undefined
    if (this.stored !== undefined) this.valueEnd = this.stored.length
    else if (large !== undefined) {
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
      ;({ typeVersion: this.typeVersion, type: this.type, rule: this.rule } = merges.typeOf(b, start, end))
    }
    return this
  }

  /**
   * Loads the previous state that the undo part b[at, end) of a journal's record holds (key-history.ts). `stored` is the
   * result of `StoredValue.before` for that record.
   */
  previous(b: Uint8Array, at: number, end: number, stored: StoredValue | undefined): this {
    const payloadAt = at + UNDO.head + b[at + UNDO.extensionLength]!
    this.decode(b[at + UNDO.kind]!, b[at + UNDO.flags]!, readU53(b, at + UNDO.version), b, payloadAt, end)
    if (b[at + UNDO.extensionLength] === 2 * META_BYTES) this.metaStart = payloadAt - META_BYTES
    // An outline leaves no space for the value.
    if (stored !== undefined && this.valueLength === 0) this.valueEnd += stored.length
    assert(stored === undefined || stored.length === this.valueLength, 'a hole has the length of its value')
    this.stored = stored
    return this
  }

  /** Loads a state from the payload b[start, end) of an undo part. */
  decode(kind: number, flags: number, version: Index, b: Uint8Array, start: number, end: number): this {
    this.clear(kind)
    this.version = version
    this.bytes = b
    this.valueEnd = end
    if (flags === 1) this.metaStart = start
    const at = flags === 1 ? start + META_BYTES : start
    this.valueStart = at
    if (kind === KEY_LASTING) {
      this.expiry = readU53(b, at)
      this.session = readU53(b, at + 8)
      this.valueStart = at + LASTING_BYTES
    } else if (kind === KEY_MERGEABLE || kind === KEY_WITH_RULE) {
      this.kind = KEY_MERGEABLE
      this.typeVersion = readU32(b, at)
      this.valueStart = at + TYPE_HEAD_BYTES + readU16(b, at + 4)
      this.type = b.subarray(at + TYPE_HEAD_BYTES, this.valueStart)
    }
    if (kind === KEY_WITH_RULE) {
      const ruleAt = this.valueStart + 1
      this.valueStart = ruleAt + b[ruleAt - 1]!
      this.rule = b.subarray(ruleAt, this.valueStart)
    }
    return this
  }

  /** The kind of the undo part that `encode` fills. */
  get encodedKind(): number {
    return this.rule.length > 0 ? KEY_WITH_RULE : this.kind
  }

  /** The number of bytes that `encode` writes. */
  get encodedLength(): number {
    const { kind, valueLength } = this
    const ruleBytes = this.rule.length > 0 ? 1 + this.rule.length : 0
    if (kind === KEY_MERGEABLE) return TYPE_HEAD_BYTES + this.type.length + ruleBytes + valueLength
    return kind === KEY_LASTING ? LASTING_BYTES + valueLength : valueLength
  }

  /** Writes the payload of an undo part, apart from the etcd fields and a `stored` value. */
  encode(to: Uint8Array, at: number): void {
    const { kind, type, rule } = this
    if (kind === KEY_LASTING) {
      writeU53(to, at, this.expiry)
      writeU53(to, at + 8, this.session)
    } else if (kind === KEY_MERGEABLE) {
      writeU32(to, at, this.typeVersion)
      to[at + 4] = type.length
      to[at + 5] = type.length >>> 8
      to.set(type, at + TYPE_HEAD_BYTES)
      if (rule.length > 0) to.set([rule.length, ...rule], at + TYPE_HEAD_BYTES + type.length)
    }
    if (this.stored !== undefined) return
    copyRange(this.bytes, this.valueStart, this.valueEnd, to, at + this.encodedLength - this.valueLength)
  }

  clear(kind: number): void {
    this.kind = kind
    this.version = 0
    this.expiry = 0
    this.session = 0
    this.typeVersion = 0
    this.type = EMPTY_BYTES
    this.rule = EMPTY_BYTES
    this.bytes = EMPTY_BYTES
    this.valueStart = 0
    this.valueEnd = 0
    this.stored = undefined
    this.metaStart = -1
  }

  get valueLength(): number {
    return this.valueEnd - this.valueStart
  }

  get value(): Uint8Array {
    return this.stored?.read() ?? this.bytes.subarray(this.valueStart, this.valueEnd)
  }

  writeValue(out: Writer): void {
    if (this.stored !== undefined) return this.stored.writeTo(out)
    out.rawRange(this.bytes, this.valueStart, this.valueEnd)
  }

  /** Returns whether two states are equal apart from their versions and rules. */
  equals(other: KeyState): boolean {
    const endsAlike = Math.abs(this.expiry - other.expiry) < SAME_END_MS
    if (this.kind !== other.kind || !endsAlike || this.session !== other.session) return false
    if (this.typeVersion !== other.typeVersion || compare(this.type, other.type) !== 0) return false
    if (this.valueLength !== other.valueLength || !this.#mayEqual(other) || !other.#mayEqual(this)) return false
    return compare(this.value, other.value) === 0
  }

  /** Returns false if the checksum of a stored value shows that the other value differs. */
  #mayEqual(other: KeyState): boolean {
    if (this.stored === undefined) return true
    if (other.stored === undefined) return this.stored.mayEqual(other.value)
    return this.stored.reference.crc === other.stored.reference.crc
  }
}

function compare(a: Uint8Array, b: Uint8Array): number {
  return compareBytes(a, 0, a.length, b, 0, b.length)
}
