// Conditions of a transaction with an idempotency key whose compared value omits a generated default. Before vkv/11, the
// store compares only bytes, so the client sends the stored value in place of one that matches it.
import type { TextPort } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { encodeTxn, type Comparison } from '../../../core/wire/txn-operations.js'
import { decodeTxnReply } from '../../../core/wire/txn-reply.js'
import type { Budget } from '../../calls/budget.js'
import { keyedWrite, type Encoder } from '../../kv/keyed-write.js'
import type { OnceOptions } from '../../kv/kv-types.js'
import { versionsOf } from '../../kv/past.js'
import { judge, type Equivalence } from '../../kv/semantic-comparison.js'
import { underKey } from '../../kv/write-options.js'
import { comparable, lacksDefaults, noteDefaults } from '../../values/filled-defaults.js'

/** A repetition looks for its first attempt among this many versions of each compared key. */
const MAX_VERSIONS = 100

export const omitsDefaults = (comparison: Comparison): comparison is Extract<Comparison, { value: Uint8Array }> =>
  'value' in comparison && lacksDefaults(comparison.value)

/** Whether a transaction's reply shows that it has written nothing. */
export function hasNoWrites(bytes: Uint8Array): boolean {
  const reply = decodeTxnReply(bytes)
  return !('results' in reply) || reply.results.every(({ kind }) => kind === 'get')
}

/** Commits such a transaction. `encoder` encodes it with other comparisons. */
export async function commitKeyed<Reply extends { readonly kind: string }>(
  clerk: ClerkLike,
  text: TextPort,
  given: readonly Comparison[],
  equivalences: readonly (Equivalence | undefined)[],
  options: OnceOptions,
  budget: Budget,
  encoder: (comparisons: readonly Comparison[]) => Encoder,
  send: (operation: Uint8Array) => Promise<Reply>,
): Promise<Reply> {
  let lacksPatterns = false
  // This changes nothing. Once it is answered, reads see the earlier writes of the connection.
  const withoutSteps = (): Uint8Array => {
    lacksPatterns = true
    return encodeTxn({ guards: [], comparisons: given, success: [], failure: [] })
  }
  let reply = await send(keyedWrite(encoder(given), options, text, withoutSteps))
  if (lacksPatterns) {
    const { stored } = await judge(clerk, given.slice(0, equivalences.length), equivalences, budget)
    const comparisons = given.map((each, i) => completed(each, equivalences[i], stored[i]))
    reply = await send(keyedWrite(encoder(comparisons), options, text))
  }
  const forms = reply.kind === 'reused' ? await earlierForms(clerk, text, given, equivalences, budget) : []
  while (reply.kind === 'reused' && forms.length > 0)
    reply = await send(underKey(encoder(forms.pop()!)(comparable), options, text))
  return reply
}

/** Returns the comparison to send while its key has the value `stored`. */
function completed(given: Comparison, matches: Equivalence | undefined, stored: Uint8Array | undefined): Comparison {
  if (stored === undefined || !omitsDefaults(given) || !matches!(stored)) return given
  return { ...given, value: noteDefaults(stored.subarray(), { paths: [], unfilled: given.value }) }
}

/**
 * Returns the comparisons that an earlier attempt may have sent, oldest first. Before vkv/11, the store recognizes a
 * repetition only if it has those very bytes.
 */
async function earlierForms(
  clerk: ClerkLike,
  text: TextPort,
  given: readonly Comparison[],
  equivalences: readonly (Equivalence | undefined)[],
  budget: Budget,
): Promise<(readonly Comparison[])[]> {
  const asBytes = { text, decode: (_key: Uint8Array, value: Uint8Array) => value }
  const changes: [version: number, position: number, sent: Comparison][] = []
  for (const [i, each] of given.entries()) {
    if (!omitsDefaults(each)) continue
    const limit = changes.length + MAX_VERSIONS
    for await (const { version, value } of versionsOf(clerk, asBytes, each.key, () => budget, {})) {
      changes.push([version, i, completed(each, equivalences[i], value)])
      if (changes.length === limit) break
    }
  }
  const forms = [given]
  for (const [, i, sent] of changes.sort(([a], [b]) => a - b))
    if (forms.at(-1)![i] !== sent) forms.push(forms.at(-1)!.with(i, sent))
  return forms
}
