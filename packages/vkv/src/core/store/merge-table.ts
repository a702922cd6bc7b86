// The metadata of mergeable keys (PROTOCOL 9): the type, the rule, and recent versions, which serve as
// ancestors and as the changes that a pull reads. Ordinary keys have no entry here, so a store without
// mergeable keys only checks a count.
//
//   types:  key → u53 born · u32 typeVersion · u8 n · rule · u16 n · type · n × (u53 version · u53 id)
//   past:   u53 id, big-endian · key → u8 0 · delta  |  u8 1 · text  |  u8 2 · delta · newline · patch
//           u53 TRAIL, big-endian · key → trail.ts
//           u53 SENDERS, big-endian · key → n × (u32 checksum of a sender's id · u32 its merges)      latest last
//
// A delta turns the next version's text into this one's, and a patch does the opposite. Forms 0 and 1
// are those of vkv/4 to vkv/6. Retention depends only on the log: on counts, indexes and lengths.
import {
  EMPTY_BYTES,
  KEPT_ENTRIES,
  KEPT_VERSIONS,
  readU32,
  readU53,
  Writer,
  type BytesPort,
  type Index,
} from '@coppice/protocol'
import { applyDelta, composeDeltas, type Delta, deltaOf } from '@coppice/mergeable/core'
import { compareBytes } from '../table/compare-bytes.ts'
import { ID_BYTES, readOrdered, writeOrdered } from '../table/expiry-index.ts'
import { Table } from '../table/table.ts'
import { readU16, writeU16 } from '../wire/operation-parts.ts'
import type { EncodedKind } from '../wire/replies/past-replies.ts'
import { Trail } from './trail.ts'

const FORM_DELTA = 0
const FORM_TEXT = 1
const FORM_BOTH = 2
const NEWLINE = 0x0a

/** The memory budget for the older versions of one value is at least this many bytes, however short the value is. */
export const MIN_PAST_BYTES = 1_024
/**
 * If a value has at least this many bytes, its older versions do not expire with age. Without those versions a client
 * would have to transfer the whole value, which is expensive.
 */
const LONG_VALUE_BYTES = 16 * 1_024
/** A long value keeps one version for every BYTES_PER_VERSION bytes, and at most MAX_VERSIONS. */
const BYTES_PER_VERSION = 256
const MAX_VERSIONS = 2_048
/**
 * The minimum number of a key's most recent versions whose stamps (checksums of the key's history) are kept. Stamps do
 * not expire with age.
 */
const MIN_STAMPS = 256
/** Added to the id of a version that does not expire, so that it sorts after all versions that do expire. */
const LASTING = 2 ** 52
const TRAIL = Number.MAX_SAFE_INTEGER
const SENDERS = TRAIL - 1
const SENDER_BYTES = 8
/** A key forgets the working copy that has merged least recently when it has more than this many. */
const MAX_SENDERS = 1_024
/** The maximum number of expired versions that one merge drops. */
const MAX_DROPS = 1_000
/** The lists of versions of this many keys stay decoded, if they are longer than KEPT_VERSIONS. */
const MAX_DECODED = 16

interface PastVersion {
  readonly version: Index
  /** The index of the entry that replaced this version, plus LASTING if it does not expire. */
  readonly id: number
  /** The size of its record, or -1 until that has been looked up. */
  bytes: number
}

/** The metadata of one mergeable key. */
export interface KeyInfo {
  /** The version that created the key. */
  readonly born: Index
  readonly typeVersion: number
  readonly type: string
  /** Empty if the key has no rule. */
  readonly rule: string
  /** Consecutive versions before the present one, oldest first. */
  readonly past: readonly PastVersion[]
}

/** The difference between two consecutive versions, in both directions. */
export interface VersionStep {
  readonly forward: string
  readonly reverse: Delta
}

export class MergeTable {
  readonly types = new Table()
  readonly past = new Table()
  readonly #bytes: BytesPort
  readonly #record = new Writer(512)
  readonly #name = new Writer(64)
  /** A cache of the versions that were last written to `types`, oldest first. No result depends on it. */
  readonly #decoded: { readonly key: Uint8Array; readonly past: readonly PastVersion[] }[] = []

  constructor(bytes: BytesPort) {
    this.#bytes = bytes
  }

  has(b: Uint8Array, start: number, end: number): boolean {
    return this.types.count > 0 && this.types.find(b, start, end) !== 0
  }

  /** Returns the type and the rule of a mergeable key. The names are views that are valid until the next change. */
  typeOf(b: Uint8Array, start: number, end: number): EncodedKind {
    const v = this.types.valueOf(this.types.find(b, start, end))
    const typeAt = 13 + v[12]! + 2
    const type = v.subarray(typeAt, typeAt + readU16(v, typeAt - 2))
    return { typeVersion: readU32(v, 8), type, rule: v.subarray(13, typeAt - 2) }
  }

  /** Returns undefined if the key is missing or has an ordinary value. */
  find(b: Uint8Array, start: number, end: number): KeyInfo | undefined {
    const handle = this.types.count === 0 ? 0 : this.types.find(b, start, end)
    if (handle === 0) return undefined
    const v = this.types.valueOf(handle)
    const ruleEnd = 13 + v[12]!
    const typeEnd = ruleEnd + 2 + readU16(v, ruleEnd)
    const decoded = this.#decodedAt(b, start, end)
    const past = decoded < 0 ? decodePast(v, typeEnd) : this.#decoded[decoded]!.past
    return {
      born: readU53(v, 0),
      typeVersion: readU32(v, 8),
      rule: this.#bytes.utf8(v, 13, ruleEnd),
      type: this.#bytes.utf8(v, ruleEnd + 2, typeEnd),
      past,
    }
  }

  /**
   * Rebuilds the text of an older version from the current text. Returns undefined if that version is no longer kept at
   * log index `index`.
   */
  textAt(key: Uint8Array, info: KeyInfo, version: Index, present: string, index: Index): string | undefined {
    const back = this.deltaTo(key, info, version, index)
    return back && applyDelta(present, back.delta)
  }

  /**
   * Returns the delta that turns the current text into the text of an older version. Returns undefined if that version
   * is no longer kept at log index `index`. `isSpliced` is true if all later versions were written as patches.
   */
  deltaTo(
    key: Uint8Array,
    { past }: KeyInfo,
    version: Index,
    index: Index,
  ): { readonly delta: Delta; readonly isSpliced: boolean } | undefined {
    const from = past.findIndex((each) => each.version === version)
    if (from < 0 || index - past[from]!.id >= KEPT_ENTRIES) return undefined
    const records = past.slice(from).map(({ id }) => this.past.valueOf(this.#findPast(id, key)))
    const deltas = records.map((v): Delta => {
      const stored = this.#bytes.utf8(v, 1, v[0] === FORM_BOTH ? v.indexOf(NEWLINE) : v.length)
      return v[0] === FORM_TEXT ? [stored] : (JSON.parse(stored) as Delta)
    })
    return { delta: composeDeltas(deltas.reverse()), isSpliced: records.every((v) => v[0] === FORM_BOTH) }
  }

  /** Returns the patches from version `since` to the present one, or undefined if not all are kept. */
  patchesSince(key: Uint8Array, { past }: KeyInfo, since: Index, present: Index): readonly Uint8Array[] | undefined {
    if (since === present) return []
    const from = past.findLastIndex((each) => each.version === since)
    if (from < 0) return undefined
    const records = past.slice(from).map(({ id }) => this.past.valueOf(this.#findPast(id, key)))
    return records.every((v) => v[0] === FORM_BOTH) ? records.map((v) => v.subarray(v.indexOf(NEWLINE) + 1)) : undefined
  }

  /** Returns a view of an existing key's trail, which is valid until the next change. */
  trailOf(key: Uint8Array, present: Index): Trail {
    const handle = this.#findPast(TRAIL, key)
    return handle === 0 ? Trail.unstamped(present) : new Trail(this.past.valueOf(handle))
  }

  /**
   * Records that log entry `index` wrote `value` to the key, and returns the new version's stamp (a checksum of the
   * key's history). `before` is the replaced version, or 0. `step` is the difference between the two versions. If
   * `step` is undefined, as after a change of the type, all older versions are dropped.
   */
  written(
    index: Index,
    key: Uint8Array,
    info: KeyInfo,
    before: Index,
    step: VersionStep | undefined,
    value: Uint8Array,
  ): number {
    const isLong = value.length >= LONG_VALUE_BYTES
    const maxBytes = Math.max(MIN_PAST_BYTES, value.length / 4)
    const record = step && `${JSON.stringify(step.reverse)}\n${step.forward}`
    let { past } = info
    let maxVersions = 0
    if (record !== undefined && record.length < maxBytes) {
      past = [...past, this.#keep(index, key, before, isLong ? index + LASTING : index, FORM_BOTH, record)]
      maxVersions = isLong ? Math.min(MAX_VERSIONS, value.length / BYTES_PER_VERSION) : KEPT_VERSIONS
    }
    past = this.#bounded(index, key, past, maxVersions, maxBytes)
    this.#save(index, key, { ...info, past })
    this.#dropExpired(index)

    const trail = before === 0 ? Trail.EMPTY : this.trailOf(key, before)
    const w = this.#record
    w.reset()
    const previous = trail.stamp
    w.u32(previous)
    w.u53(index)
    // If possible, checksum the patch instead of the value, so that a long value need not be read. The previous
    // version's checksum and the patch together determine the value.
    if (previous !== 0 && step !== undefined) this.#writeText(w, step.forward)
    else w.u32(this.#bytes.crc32(value, 0, value.length) >>> 0)
    const stamp = this.#bytes.crc32(w.buffer, 0, w.length) >>> 0
    w.reset()
    trail.writeExtended(w, Math.max(MIN_STAMPS - 1, past.length), index, stamp)
    this.#putPast(index, TRAIL, key)
    return stamp
  }

  /** Returns the number of merges that a working copy has written to the key, or 0 if it is not known. */
  mergesOf(key: Uint8Array, sender: number): number {
    const row = this.#sendersOf(key)
    const at = offsetOfSender(row, sender)
    return at < row.length ? readU32(row, at + 4) : 0
  }

  setMerges(index: Index, key: Uint8Array, sender: number, merges: number): void {
    const row = this.#sendersOf(key)
    const at = offsetOfSender(row, sender)
    const w = this.#record
    w.reset()
    w.rawRange(row, at === MAX_SENDERS * SENDER_BYTES ? SENDER_BYTES : 0, at)
    if (at < row.length) w.rawRange(row, at + SENDER_BYTES, row.length)
    w.u32(sender)
    w.u32(merges)
    this.#putPast(index, SENDERS, key)
  }

  #sendersOf(key: Uint8Array): Uint8Array {
    const handle = this.#findPast(SENDERS, key)
    return handle === 0 ? EMPTY_BYTES : this.past.valueOf(handle)
  }

  /** Like `written`, but for vkv/4 to vkv/6. `before` is undefined if the key was missing. */
  writtenLegacy(
    index: Index,
    key: Uint8Array,
    info: KeyInfo,
    before: { readonly version: Index; readonly text: string } | undefined,
    text: string,
    minPastBytes: number,
  ): void {
    let { past } = info
    if (before !== undefined) {
      const delta = deltaOf(text, before.text)
      const [form, record] = delta === undefined ? [FORM_TEXT, before.text] : [FORM_DELTA, JSON.stringify(delta)]
      past = [...past, this.#keep(index, key, before.version, index, form, record)]
      past = this.#bounded(index, key, past, KEPT_VERSIONS, Math.max(minPastBytes, text.length / 8))
    }
    this.#save(index, key, { ...info, past })
    this.#dropExpired(index)
  }

  /** Removes all metadata of a key that was deleted. */
  remove(index: Index, b: Uint8Array, start: number, end: number): void {
    const info = this.find(b, start, end)
    if (info === undefined) return
    const key = b.subarray(start, end)
    for (const { id } of info.past) this.#drop(index, id, key)
    this.#drop(index, TRAIL, key)
    this.#drop(index, SENDERS, key)
    this.types.remove(this.types.find(b, start, end), index)
    this.#forgetDecoded(key)
  }

  #keep(index: Index, key: Uint8Array, version: Index, id: number, form: number, record: string): PastVersion {
    const w = this.#record
    w.reset()
    w.u8(form)
    this.#writeText(w, record)
    this.#putPast(index, id, key)
    return { version, id, bytes: w.length }
  }

  /** Drops the oldest versions until the others are within the limits. */
  #bounded(
    index: Index,
    key: Uint8Array,
    past: readonly PastVersion[],
    maxVersions: number,
    maxBytes: number,
  ): readonly PastVersion[] {
    let bytes = 0
    let first = past.length
    while (first > 0 && past.length - first < maxVersions) {
      const version = past[first - 1]!
      const { id } = version
      if (version.bytes < 0) version.bytes = this.past.valueLengthOf(this.#findPast(id, key))
      bytes += version.bytes
      // Each older version is rebuilt from the next newer one. A version that would expire later than that newer
      // version is therefore dropped.
      const outlastsNext = first < past.length && id > past[first]!.id
      if (bytes > maxBytes || index - id >= KEPT_ENTRIES || outlastsNext) break
      first--
    }
    for (const { id } of past.slice(0, first)) this.#drop(index, id, key)
    return past.slice(first)
  }

  /** Drops the expired versions of all keys. */
  #dropExpired(index: Index): void {
    for (let drops = 0; drops < MAX_DROPS; drops++) {
      let first = 0
      this.past.scan(this.#name.buffer, 0, 0, false, (handle) => {
        first = handle
        return false
      })
      if (first === 0) return
      const name = this.past.keyOf(first)
      const id = readOrdered(name, 0)
      if (index - id < KEPT_ENTRIES) return
      const key = name.subarray(ID_BYTES)
      this.#drop(index, id, key)
      const info = this.find(key, 0, key.length)!
      this.#save(index, key, { ...info, past: info.past.filter((each) => each.id !== id) })
    }
  }

  #drop(index: Index, id: number, key: Uint8Array): void {
    const handle = this.#findPast(id, key)
    if (handle !== 0) this.past.remove(handle, index)
  }

  /** Stores the content of `#record` under an id. */
  #putPast(index: Index, id: number, key: Uint8Array): void {
    const handle = this.#findPast(id, key)
    const [name, record] = [this.#name, this.#record]
    this.past.put(handle, index, name.buffer, 0, name.length, record.buffer, 0, record.length)
  }

  #findPast(id: number, key: Uint8Array): number {
    const w = this.#name
    w.reset()
    w.grow(ID_BYTES)
    writeOrdered(w.buffer, 0, id)
    w.raw(key)
    return this.past.find(w.buffer, 0, w.length)
  }

  #save(index: Index, key: Uint8Array, info: KeyInfo): void {
    const w = this.#record
    w.reset()
    w.u53(info.born)
    w.u32(info.typeVersion)
    w.u8(this.#bytes.utf8Length(info.rule))
    this.#writeText(w, info.rule)
    writeU16(w, this.#bytes.utf8Length(info.type))
    this.#writeText(w, info.type)
    for (const { version, id } of info.past) {
      w.u53(version)
      w.u53(id)
    }
    this.types.put(this.types.find(key, 0, key.length), index, key, 0, key.length, w.buffer, 0, w.length)
    this.#forgetDecoded(key)
    if (info.past.length <= KEPT_VERSIONS) return
    if (this.#decoded.push({ key: new Uint8Array(key), past: info.past }) > MAX_DECODED) this.#decoded.shift()
  }

  #decodedAt(b: Uint8Array, start: number, end: number): number {
    return this.#decoded.findLastIndex(({ key }) => compareBytes(key, 0, key.length, b, start, end) === 0)
  }

  #forgetDecoded(key: Uint8Array): void {
    const at = this.#decodedAt(key, 0, key.length)
    if (at >= 0) this.#decoded.splice(at, 1)
  }

  #writeText(w: Writer, text: string): void {
    const at = w.grow(this.#bytes.utf8Length(text))
    this.#bytes.writeUtf8(w.buffer, text, at)
  }
}

/** Returns the length of the row if it lacks the sender. */
function offsetOfSender(row: Uint8Array, sender: number): number {
  let at = 0
  while (at < row.length && readU32(row, at) !== sender) at += SENDER_BYTES
  return at
}

function decodePast(record: Uint8Array, from: number): PastVersion[] {
  const past: PastVersion[] = []
  for (let at = from; at < record.length; at += 16)
    past.push({ version: readU53(record, at), id: readU53(record, at + 8), bytes: -1 })
  return past
}
