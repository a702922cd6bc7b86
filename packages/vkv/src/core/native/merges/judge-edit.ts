// Evaluates one edit of a merge by the rules of vkv/7 and later (PROTOCOL 9). Every form of edit is converted to a
// patch against its ancestor, the version that the client started from. The patch uses the union of the key's type and
// the client's type. Only the members that the patch changes are merged.
import {
  applyDelta,
  convert,
  DeltaChars,
  deltaOf,
  diff,
  hasSameFields,
  MemberIndex,
  mergePatch,
  spend,
  storedText,
  unionOf,
  type IndexedText,
  type Json,
  type MergeAnswer,
  type MergeType,
} from '@coppice/mergeable/core'
import { MAX_MERGED_BYTES } from '@coppice/protocol'
import type { VersionStep } from '../../store/merge-table.ts'
import { DETAIL_BYTES } from '../../wire/replies/merge-reply.ts'
import {
  type Accepted,
  type Case,
  type Context,
  parseJson,
  refusalOf,
  refusalOfSender,
  ruleOf,
  type Verdict,
  wasDeleted,
} from './judging.ts'
import type { Utf8Text } from './utf8-text.ts'
import { readJson } from '@coppice/mergeable/internal/helpers'

/** The longest name that the union of a key's types can have, in bytes. */
const MAX_UNION_BYTES = 0xffff
const LIMITS = { parse: jsonOf, maxChars: MAX_MERGED_BYTES }

/** The type of the edit, the type that the key has, and the type that the key will have. */
interface Types {
  readonly client: MergeType
  readonly stored: MergeType
  readonly union: MergeType
}

export function judgeEdit(context: Context, at: Case): Verdict {
  const { registry } = context
  const { edit, version, info, decode } = at
  const duplicate = refusalOfSender(context, at)
  if (duplicate !== undefined) return duplicate
  if (edit.ifVersion >= 0 && edit.ifVersion !== version) return { changed: version }
  if (version !== 0 && info === undefined) return { typeMismatch: null }
  const client = registry.typeOf(decode(edit.typeStart, edit.typeEnd))
  const stored = info === undefined ? client : registry.typeOf(info.type)
  const mismatch: MergeAnswer = { typeMismatch: { type: stored.name, typeVersion: info?.typeVersion ?? 0 } }
  if (edit.migrates) {
    if (info === undefined) return { deleted: true }
    if (edit.typeVersion <= info.typeVersion) return mismatch
    if (!hasStamp(context, at)) return { needLca: true }
    const text = storedText(client, valueOf(client, decode(edit.incomingStart, edit.incomingEnd)))
    const view = (each: string): unknown =>
      client.view(each === text ? valueOf(client, each) : convert(stored, client, valueOf(stored, each)))
    return accept(context, at, client, text, undefined, {}, view)
  }
  const union = hasSameFields(stored, client) ? stored : unionOf(stored, client)
  if (union === undefined || (info !== undefined && info.typeVersion !== edit.typeVersion)) return mismatch
  // A patch applies to values of the union of the key's type and the client's type. If the client's type lacks some
  // fields of that union, report a mismatch: the client must learn those fields before it can send a patch.
  if (edit.isPatch && !hasSameFields(union, client)) return mismatch
  if (wasDeleted(at)) return { deleted: true }
  const types = { client, stored, union: hasSameFields(union, stored) ? stored : union }
  const ancestor = hasStamp(context, at) ? ancestorOf(context, at, types) : undefined
  if (ancestor === undefined) return { needLca: true }
  return edit.isPatch ? judgePatch(context, at, types, ancestor) : judgeValue(context, at, types, whole(ancestor))
}

/**
 * Returns false if the edit's stamp (a checksum of the key's history) does not match the stored stamp of the version
 * that the edit started from. The check is needed because, after a restore, the same version number can belong to a
 * different value.
 */
function hasStamp({ table }: Context, { edit: { stamp, lcaVersion }, key, version }: Case): boolean {
  if (stamp < 0 || lcaVersion <= 0) return true
  return table.trailOf(key, version).has(lcaVersion, stamp)
}

/**
 * Returns the text of the ancestor (the version that the edit started from), converted to the client's type. Returns
 * undefined if that version is no longer kept.
 */
function ancestorOf(context: Context, at: Case, { client, stored }: Types): IndexedText | undefined {
  const { edit, version } = at
  if (edit.lcaVersion === 0) return storedText(client, client.empty)
  if (edit.lcaVersion < 0) return storedText(client, valueOf(client, at.decode(edit.lcaStart, edit.lcaEnd)))
  const found = edit.lcaVersion === version ? at.value : olderText(context, at)
  return found === undefined || hasSameFields(stored, client) ? found : converted(stored, client, whole(found))
}

function olderText({ table }: Context, at: Case): IndexedText | undefined {
  const back = table.deltaTo(at.key, at.info!, at.edit.lcaVersion, at.index)
  if (back === undefined) return undefined
  const { value } = at
  const index =
    value.earlier.find(({ version }) => version === at.edit.lcaVersion)?.index ??
    (back.isSpliced ? value.index.moved(back.delta) : new MemberIndex())
  return new DeltaChars(value, back.delta, index)
}

function judgePatch(context: Context, at: Case, types: Types, ancestor: IndexedText): Verdict {
  const current = at.version !== 0 && types.union === types.stored ? at.value : currentOf(at, types)
  const patch = jsonOf(at.decode(at.edit.incomingStart, at.edit.incomingEnd))
  const isFirst = at.edit.lcaVersion === 0
  const result = mergePatch({ type: types.union, ancestor, current, patch, isFirst, limits: LIMITS })
  if (result === undefined)
    return { write: undefined, details: ancestor === current ? {} : { patch: '{}', partial: true } }
  const { correction, isComplete } = result
  const details: Accepted['details'] = !isComplete
    ? { patch: correction, partial: true }
    : correction === '{}'
      ? {}
      : { patch: correction }
  const text =
    typeof current === 'string' ? applyDelta(current, result.splice) : current.spliced(result.splice, result.index)
  return accept(context, at, types.union, text, types.union === types.stored ? result : undefined, details)
}

/**
 * Evaluates an edit that sends the whole new value, or a text delta that produces the new value. The merged value in
 * the answer has the client's type.
 */
function judgeValue(context: Context, at: Case, types: Types, ancestor: string): Verdict {
  const { client, union } = types
  const { edit, version } = at
  const given = at.decode(edit.incomingStart, edit.incomingEnd)
  const sent = edit.isDelta ? applyDelta(ancestor, jsonOf(given), MAX_MERGED_BYTES) : given
  const value = valueOf(client, sent)
  const incoming = storedText(client, value)
  const detailsOf = (result: string): Accepted['details'] => {
    const text = converted(union, client, result)
    const hidden = hasSameFields(union, client) ? {} : ({ partial: true } as const)
    if (text === incoming) return hidden
    const delta = incoming === sent ? deltaOf(incoming, text, DETAIL_BYTES) : undefined
    if (delta !== undefined) return { ...hidden, long: true, delta }
    return text.length > DETAIL_BYTES ? { long: true } : { ...hidden, value: text }
  }
  if (version === 0) {
    // If the edit changes nothing and only checks that the key is missing, do not create the key.
    if (incoming === ancestor && edit.ifVersion === 0) return { write: undefined, details: {} }
    return accept(context, at, client, incoming, undefined, {})
  }
  const current = currentOf(at, types)
  const lca = valueOf(union, ancestor)
  const result = mergePatch({
    type: union,
    ancestor: hasSameFields(client, union) ? ancestor : storedText(union, lca),
    current,
    patch: readJson(diff(union, lca, convert(client, union, value))),
    isFirst: edit.lcaVersion === 0,
    limits: LIMITS,
  })
  if (result === undefined) return { write: undefined, details: detailsOf(current) }
  const text = applyDelta(current, result.splice)
  return accept(context, at, union, text, union === types.stored ? result : undefined, detailsOf(text))
}

/** Accepts the merged value, unless it exceeds the size limits or the key's validation rule rejects it. */
function accept(
  context: Context,
  at: Case,
  type: MergeType,
  text: string | Utf8Text,
  step: VersionStep | undefined,
  details: Accepted['details'],
  view = (each: string): unknown => type.view(valueOf(type, each)),
): Verdict {
  const { bytes } = context
  const length = typeof text === 'string' ? bytes.utf8Length(text) : text.bytes.length
  if (length > MAX_MERGED_BYTES || bytes.utf8Length(type.name) > MAX_UNION_BYTES) return { tooLarge: true }
  const refused = refusalOf(context, at, text, view)
  if (refused !== undefined) return { refused }
  return { write: { type: type.name, typeVersion: at.edit.typeVersion, rule: ruleOf(at), text, step }, details }
}

/** Returns the key's current text, converted to the union of the key's type and the client's type. */
function currentOf({ version, text }: Case, { stored, union }: Types): string {
  return version === 0 ? storedText(union, union.empty) : converted(stored, union, text)
}

function whole(text: IndexedText): string {
  return text.slice(0, text.length)
}

function converted(from: MergeType, to: MergeType, text: string): string {
  return hasSameFields(from, to) ? text : storedText(to, convert(from, to, valueOf(from, text)))
}

function valueOf(type: MergeType, text: string): unknown {
  spend(text.length)
  return type.fromJson(jsonOf(text))
}

function jsonOf(text: string): Json {
  return parseJson(text, 'the value is not valid JSON')
}
