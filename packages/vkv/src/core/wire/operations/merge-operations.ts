// The encoding of a merge (PROTOCOL 9), which applies all of its edits in one entry or none of them.
// Validation and apply share this parser. All strings are UTF-8.
//
//   merge:  u8 kind · u8 n · n × guard · u16 n · n × edit
//   edit:   u8 flags · u16 n · key · u32 typeVersion · u16 n · type · u8 n · rule · [u53 ifVersion] · [u32 stamp] ·
//           [u8 n · sender · u32 merges] · (u53 version | u32 n · value) · u32 n · (value | delta | patch)
import { MAX_MERGE_BYTES, MAX_MERGED_BYTES, MAX_MERGES, readU32, Writer, type Index } from '@coppice/protocol'
import { compareBytes } from '../../table/compare-bytes.ts'
import { guardsEnd, keyEnd, readU16, writeGuard, writeKey, writeU16, type Guard } from '../operation-parts.ts'
import { wholeNumber } from '../whole-number.ts'

export const OP_MERGE = 70

const FLAG_LCA_VALUE = 1
const FLAG_DELTA = 2
const FLAG_IF_VERSION = 4
// The following flags need vkv/7.
const FLAG_PATCH = 8
const FLAG_STAMP = 16
const FLAG_MIGRATES = 32
/** Needs vkv/14. */
const FLAG_SENDER = 64
const KNOWN_FLAGS =
  FLAG_LCA_VALUE | FLAG_DELTA | FLAG_IF_VERSION | FLAG_PATCH | FLAG_STAMP | FLAG_MIGRATES | FLAG_SENDER

/** The limits of vkv/4 to vkv/6 for a value and for an operation, in bytes. */
export const LEGACY_MAX_MERGED_BYTES = 1_024 * 1_024

/** The longest name of a type, in bytes. */
export const MAX_TYPE_BYTES = 1_024
/** The longest name of a rule, in bytes. */
export const MAX_RULE_BYTES = 255

/** One edit, with its strings encoded as UTF-8. */
export interface MergeStep {
  readonly key: Uint8Array
  readonly type: Uint8Array
  readonly typeVersion: number
  /** Empty if the edit names no rule. */
  readonly rule: Uint8Array
  readonly ifVersion?: Index | undefined
  readonly stamp?: number | undefined
  readonly migrates?: boolean | undefined
  readonly sender?: { readonly id: Uint8Array; readonly merges: number } | undefined
  readonly lca: { readonly version: Index } | { readonly value: Uint8Array }
  readonly incoming: { readonly value: Uint8Array } | { readonly delta: Uint8Array } | { readonly patch: Uint8Array }
}

/** Encodes the operation that merges all of these edits. */
export function encodeMerge(steps: readonly MergeStep[], guards: readonly Guard[] = []): Uint8Array {
  const w = new Writer(256)
  w.u8(OP_MERGE)
  w.u8(guards.length)
  for (const guard of guards) writeGuard(w, guard)
  writeU16(w, steps.length)
  for (const { key, type, typeVersion, rule, ifVersion, stamp, migrates, sender, lca, incoming } of steps) {
    w.u8(
      ('value' in lca ? FLAG_LCA_VALUE : 0) |
        ('delta' in incoming ? FLAG_DELTA : 0) |
        ('patch' in incoming ? FLAG_PATCH : 0) |
        (ifVersion === undefined ? 0 : FLAG_IF_VERSION) |
        (stamp === undefined ? 0 : FLAG_STAMP) |
        (sender === undefined ? 0 : FLAG_SENDER) |
        (migrates === true ? FLAG_MIGRATES : 0),
    )
    writeKey(w, key)
    w.u32(typeVersion)
    writeKey(w, type)
    w.u8(rule.length)
    w.raw(rule)
    if (ifVersion !== undefined) w.u53(ifVersion)
    if (stamp !== undefined) w.u32(stamp)
    if (sender !== undefined) {
      w.u8(sender.id.length)
      w.raw(sender.id)
      w.u32(sender.merges)
    }
    if ('value' in lca) w.bytes(lca.value)
    else w.u53(lca.version)
    w.bytes('value' in incoming ? incoming.value : 'delta' in incoming ? incoming.delta : incoming.patch)
  }
  return w.view()
}

/** Returns the keys of a result of `encodeMerge` that begins at `start`. It validates nothing, and so keeps a client small. */
export function keysOfMerge(b: Uint8Array, start: number): Uint8Array[] {
  let at = (guardsEnd(b, start + 2, b.length, b[start + 1]!, 'merge') as number) + 2
  return Array.from({ length: readU16(b, at - 2) }, () => {
    const flags = b[at]!
    const key = b.subarray(at + 3, at + 3 + readU16(b, at + 1))
    at += 3 + key.length + 4 // the flags, the key and the type's version
    at += 2 + readU16(b, at) // the type
    at += 1 + b[at]! // the rule
    at += (flags & FLAG_IF_VERSION ? 8 : 0) + (flags & FLAG_STAMP ? 4 : 0)
    if (flags & FLAG_SENDER) at += 1 + b[at]! + 4
    at += flags & FLAG_LCA_VALUE ? 4 + readU32(b, at) : 8
    at += 4 + readU32(b, at) // the incoming value
    return key
  })
}

/** A parsed edit, as positions in its buffer. */
export interface ParsedEdit {
  keyStart: number
  keyEnd: number
  typeVersion: number
  typeStart: number
  typeEnd: number
  ruleStart: number
  ruleEnd: number
  /** The version that the key must have, or -1 if the edit has no such condition. */
  ifVersion: Index
  /** The version that the edit started from, or -1 if the edit contains that version's value instead. */
  lcaVersion: Index
  lcaStart: number
  lcaEnd: number
  /**
   * The stamp (checksum of the key's history) that the edit's base version must have, or -1 if the edit has no such
   * condition.
   */
  stamp: number
  /** The working copy that sends the edit, and the number of its merges that it knows of. */
  sender: { readonly idStart: number; readonly idEnd: number; readonly merges: number } | undefined
  isDelta: boolean
  isPatch: boolean
  migrates: boolean
  incomingStart: number
  incomingEnd: number
}

export class ParsedMerge {
  guards = 0
  guardsAt = 0
  edits: ParsedEdit[] = []

  get hasSenders(): boolean {
    return this.edits.some(({ sender }) => sender !== undefined)
  }

  /** Parses [start, end). Returns a message if the operation is invalid. */
  parse(b: Uint8Array, start: number, end: number): string | undefined {
    if (end - start > MAX_MERGE_BYTES) return `merge of ${end - start} bytes is above the limit of ${MAX_MERGE_BYTES}`
    if (start + 2 > end) return 'merge is truncated'
    this.guards = b[start + 1]!
    this.guardsAt = start + 2
    const afterGuards = guardsEnd(b, start + 2, end, this.guards, 'merge')
    if (typeof afterGuards === 'string') return afterGuards
    if (afterGuards + 2 > end) return 'merge is truncated'
    const count = readU16(b, afterGuards)
    if (count === 0) return 'merge has no edits'
    if (count > MAX_MERGES) return `merge has ${count} edits, above the limit of ${MAX_MERGES}`
    const edits: ParsedEdit[] = []
    let at = afterGuards + 2
    for (let i = 0; i < count; i++) {
      const edit = parseEdit(b, at, end)
      if (typeof edit === 'string') return `merge: ${edit}`
      edits.push(edit)
      at = edit.incomingEnd
    }
    if (at !== end) return `merge: ${end - at} unexpected trailing bytes`
    this.edits = edits
    return hasDuplicateKey(b, edits) ? 'merge: a key occurs twice' : undefined
  }
}

/**
 * Returns the merge in [start, end) without its senders, as a client sends it before vkv/14. That form identifies it under
 * an idempotency key, so a request can be repeated across the switch.
 */
export function withoutSenders({ edits }: ParsedMerge, b: Uint8Array, start: number, end: number): Uint8Array {
  const w = new Writer(end - start)
  let from = start
  for (const { keyStart, sender } of edits) {
    if (sender === undefined) continue
    const flagsAt = keyStart - 3
    w.rawRange(b, from, flagsAt)
    w.u8(b[flagsAt]! & ~FLAG_SENDER)
    w.rawRange(b, flagsAt + 1, sender.idStart - 1)
    from = sender.idEnd + 4
  }
  w.rawRange(b, from, end)
  return w.view()
}

function parseEdit(b: Uint8Array, start: number, end: number): ParsedEdit | string {
  if (start >= end) return 'edit is truncated'
  const flags = b[start]!
  if ((flags & ~KNOWN_FLAGS) !== 0) return `unknown flags ${flags}`
  const afterKey = keyEnd(b, start + 1, end, 'key')
  if (typeof afterKey === 'string') return afterKey
  if (afterKey + 6 > end) return 'type is truncated'
  const typeStart = afterKey + 6
  const typeEnd = typeStart + readU16(b, afterKey + 4)
  if (typeEnd - typeStart > MAX_TYPE_BYTES)
    return `type of ${typeEnd - typeStart} bytes is above the limit of ${MAX_TYPE_BYTES}`
  if (typeEnd >= end) return 'type is truncated'
  const ruleStart = typeEnd + 1
  const ruleEnd = ruleStart + b[typeEnd]!
  let at = ruleEnd
  let ifVersion = -1
  if ((flags & FLAG_IF_VERSION) !== 0) {
    ifVersion = wholeNumber(b, at, end)
    if (ifVersion < 0) return 'ifVersion is not a valid version'
    at += 8
  }
  let stamp = -1
  if ((flags & FLAG_STAMP) !== 0) {
    if (at + 4 > end) return 'stamp is truncated'
    stamp = readU32(b, at)
    at += 4
  }
  let sender: ParsedEdit['sender']
  if ((flags & FLAG_SENDER) !== 0) {
    const idEnd = at + 1 + (at < end ? b[at]! : 0)
    if (idEnd + 4 > end) return 'sender is truncated'
    sender = { idStart: at + 1, idEnd, merges: readU32(b, idEnd) }
    at = idEnd + 4
  }
  const form = flags & (FLAG_DELTA | FLAG_PATCH | FLAG_MIGRATES)
  if ((form & (form - 1)) !== 0) return 'an edit can be only one of a delta, a patch and a migration'
  if (form === FLAG_MIGRATES && ifVersion < 0) return 'a migration needs ifVersion'
  const edit = {
    keyStart: start + 3,
    keyEnd: afterKey,
    typeVersion: readU32(b, afterKey),
    typeStart,
    typeEnd,
    ruleStart,
    ruleEnd,
    ifVersion,
    lcaVersion: -1,
    lcaStart: at,
    lcaEnd: at,
    stamp,
    sender,
    isDelta: form === FLAG_DELTA,
    isPatch: form === FLAG_PATCH,
    migrates: form === FLAG_MIGRATES,
  }
  if ((flags & FLAG_LCA_VALUE) === 0) {
    edit.lcaVersion = wholeNumber(b, at, end)
    if (edit.lcaVersion < 0) return "the ancestor's version is not valid"
    at += 8
  } else {
    const after = textEnd(b, at, end, 'the ancestor')
    if (typeof after === 'string') return after
    edit.lcaStart = at + 4
    edit.lcaEnd = at = after
  }
  const after = textEnd(b, at, end, 'the incoming value')
  return typeof after === 'string' ? after : { ...edit, incomingStart: at + 4, incomingEnd: after }
}

function textEnd(b: Uint8Array, at: number, end: number, what: string): number | string {
  if (at + 4 > end) return `${what} is truncated`
  const length = readU32(b, at)
  if (length > MAX_MERGED_BYTES) return `${what} has ${length} bytes, above the limit of ${MAX_MERGED_BYTES}`
  return at + 4 + length > end ? `${what} is truncated` : at + 4 + length
}

function hasDuplicateKey(b: Uint8Array, edits: readonly ParsedEdit[]): boolean {
  const sorted = edits.toSorted((x, y) => compareBytes(b, x.keyStart, x.keyEnd, b, y.keyStart, y.keyEnd))
  return sorted.some((edit, i) => {
    const before = sorted[i - 1]
    return before !== undefined && compareBytes(b, before.keyStart, before.keyEnd, b, edit.keyStart, edit.keyEnd) === 0
  })
}
