// Evaluates one edit of a merge by the rules of vkv/4 to vkv/6. This code replays old log entries, so its results,
// including its error messages, must never change.
import { applyDelta, deltaOf, spend, storedText, type Json, type MergeType } from '@coppice/mergeable/core'
import { LEGACY_MAX_MERGED_BYTES } from '../../wire/operations/merge-operations.ts'
import {
  type Accepted,
  type Case,
  type Context,
  parseJson,
  refusalOf,
  ruleOf,
  type Verdict,
  wasDeleted,
} from '../merges/judging.ts'

/** The cost of reading, validating and writing one character, in the steps that `spend` counts. */
const STEPS_PER_CHARACTER = 20

export function judgeLegacy(context: Context, at: Case): Verdict {
  const { registry, table, bytes } = context
  const { edit, version, text, info, decode } = at
  const { ifVersion, lcaVersion, typeVersion } = edit
  if (ifVersion >= 0 && ifVersion !== version) return { changed: version }
  const type = registry.typeOf(decode(edit.typeStart, edit.typeEnd))
  if (version !== 0) {
    if (info === undefined) return { typeMismatch: null }
    if (info.type !== type.name || info.typeVersion !== typeVersion)
      return { typeMismatch: { type: info.type, typeVersion: info.typeVersion } }
  }
  if (wasDeleted(at)) return { deleted: true }
  const ancestor =
    lcaVersion === 0
      ? storedText(type, type.empty)
      : lcaVersion === version
        ? text
        : lcaVersion < 0
          ? storedText(type, valueOf(type, decode(edit.lcaStart, edit.lcaEnd)))
          : table.textAt(at.key, info!, lcaVersion, text, at.index)
  if (ancestor === undefined) return { needLca: true }
  const given = decode(edit.incomingStart, edit.incomingEnd)
  const sent = edit.isDelta ? applyDelta(ancestor, jsonOf(given), LEGACY_MAX_MERGED_BYTES) : given
  const incoming = storedText(type, valueOf(type, sent))
  const detailsOf = (result: string): Accepted['details'] => {
    if (result === incoming) return {}
    const delta = registry.isBrief && incoming === sent ? deltaOf(incoming, result) : undefined
    return delta === undefined ? { value: result } : { long: true, delta }
  }
  // Write nothing if the edit changes nothing. In particular, an edit that only checks that the key is missing does not
  // create the key.
  if (incoming === ancestor && (version !== 0 || ifVersion === 0))
    return { write: undefined, details: detailsOf(version === 0 ? incoming : text) }
  let next = incoming
  if (version !== 0 && ancestor !== text) {
    const [lca, current, theirs] = [ancestor, text, incoming].map((each) => valueOf(type, each))
    next = storedText(type, type.merge(lca, current, theirs))
  }
  if (bytes.utf8Length(next) > LEGACY_MAX_MERGED_BYTES) return { tooLarge: true }
  const refused = refusalOf(context, at, next, (each) => type.view(valueOf(type, each)))
  if (refused !== undefined) return { refused }
  return { write: { type: type.name, typeVersion, rule: ruleOf(at), text: next }, details: detailsOf(next) }
}

function valueOf(type: MergeType, text: string): unknown {
  spend(STEPS_PER_CHARACTER * text.length)
  return type.fromJson(jsonOf(text))
}

function jsonOf(text: string): Json {
  return parseJson(text, 'the value is no JSON')
}
