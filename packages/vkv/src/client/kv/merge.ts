// Merges values that were edited elsewhere into the store (PROTOCOL 9): all edits at one index, or
// none; and reads a mergeable value with its type.
import { applyDelta, type MergeAnswer, type MergeEdit, type StoredValue } from '@coppice/mergeable/core'
import { CoppiceError, EMPTY_BYTES, utf8Of, type TextPort } from '@coppice/protocol'
import type { ReadOptions } from '@coppice/clerk/core'
import { decodeMergeable } from '../../core/merges/read-mergeable.js'
import { encodeMerge, type MergeStep } from '../../core/wire/merge-operations.js'
import { decodeMergeReply, type SentAnswer } from '../../core/wire/merge-reply.js'
import { encodeGetMergeable } from '../../core/wire/queries.js'
import type { Budget } from '../calls/budget.js'
import { invalid, kindOf } from '../values/codecs.js'
import { fencedError } from './fenced.js'
import type { OnceOptions } from './kv-types.js'
import { submitOperation } from './write-call.js'
import type { Writing } from './submit-write.js'
import { refusal, underKey } from './write-options.js'

/** An edit whose key is bytes. */
export type EncodedEdit = MergeEdit<Uint8Array>

/** Answers in the order of the edits. */
export async function merge(
  writing: Writing,
  edits: readonly EncodedEdit[],
  options: OnceOptions,
  budget: Budget,
): Promise<readonly MergeAnswer[]> {
  const { clerk, text, guards } = writing
  const operation = underKey(
    encodeMerge(
      edits.map((edit) => stepOf(edit, text)),
      guards,
    ),
    options,
    text,
  )
  const reply = await submitOperation(clerk, operation, budget, 'merge', (bytes) => decodeMergeReply(bytes, text))
  if (reply.kind === 'answers')
    return Promise.all(reply.answers.map((each, i) => whole(writing, each, edits[i]!, budget)))
  if (reply.kind === 'fenced') throw fencedError(text, 'merge', guards[reply.guard]!, reply.fence, budget.tried)
  throw refusal(reply, 'merge', budget.tried)
}

/** The value of a mergeable key; undefined: the key is missing. */
export async function getMergeable(
  { clerk, text }: Writing,
  key: Uint8Array,
  options: ReadOptions,
): Promise<StoredValue | undefined> {
  const found = decodeMergeable(await clerk.read(encodeGetMergeable(key), options), text)
  if (found === undefined) return undefined
  const { type, typeVersion, version, value } = found
  if (type !== '') return { type, typeVersion, version, value: text.decode(value) }
  throw new CoppiceError('getMergeable: the key has an ordinary value', { code: 'CONFLICT', outcome: 'not-applied' })
}

/**
 * The answer with the value, where only its difference from what came in was told, or nothing. What the store has by now has come of the
 * merged value, and serves as well; if the key was deleted since, the next merge will say so.
 */
async function whole(
  writing: Writing,
  { long, delta, ...answer }: SentAnswer,
  { key, incoming }: EncodedEdit,
  budget: Budget,
): Promise<MergeAnswer> {
  if (long !== true || !('ok' in answer)) return answer
  if (delta !== undefined && incoming.value !== undefined)
    return { ...answer, value: applyDelta(incoming.value, delta) }
  const { signal, timeoutMs } = budget.next('merge')
  const stored = await getMergeable(writing, key, { signal, timeoutMs })
  return stored === undefined ? answer : { ok: true, version: stored.version, value: stored.value }
}

function stepOf(edit: EncodedEdit, text: TextPort): MergeStep {
  const { key, type, typeVersion = 1, accept, ifVersion, lca, incoming } = edit
  if (!Number.isInteger(typeVersion) || typeVersion < 0 || typeVersion > 0xffff_ffff)
    throw invalid(`merge: typeVersion is ${String(typeVersion)}, not a whole number below 2^32`)
  for (const [what, version] of [
    ['ifVersion', ifVersion],
    ['the version of lca', 'version' in lca ? lca.version : 0],
  ] as const) {
    if (version !== undefined && !(Number.isSafeInteger(version) && version >= 0))
      throw invalid(`merge: ${what} is ${String(version)}, not a version`)
  }
  return {
    key,
    type: utf8Of(type, 'type', text),
    typeVersion,
    rule: accept === undefined ? EMPTY_BYTES : utf8Of(accept, 'accept', text),
    ifVersion,
    lca: 'version' in lca ? lca : { value: textBytes(lca.value, 'lca', text) },
    incoming:
      incoming.delta === undefined
        ? { value: textBytes(incoming.value, 'incoming', text) }
        : { delta: text.encode(JSON.stringify(incoming.delta)) },
  }
}

function textBytes(value: unknown, what: string, text: TextPort): Uint8Array {
  if (typeof value !== 'string')
    throw invalid(`merge: the value of ${what} is the text of its JSON, not ${kindOf(value)}`)
  return text.encode(value)
}
