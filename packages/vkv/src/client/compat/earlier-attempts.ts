// Before vkv/11, the store recognizes a repeated transaction only by the bytes that it has run. A transaction with an
// idempotency key then compares with the stored bytes wherever the client finds them equal to the caller's value, and a
// repetition looks for those bytes in the key history. Clients of 0.8.0 send the same forms.
import type { TextPort } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import type { Comparison } from '../../core/wire/operations/txn-operations.js'
import type { Budget } from '../calls/budget.js'
import { versionsOf } from '../kv/reads/past.js'
import { byBytes, type Equivalence } from '../kv/transactions/semantic-comparison.js'

/** A repetition looks for its first attempt among this many versions of each compared key. */
const MAX_VERSIONS = 100

/** Returns the comparisons that an earlier attempt may have sent, newest first. */
export async function earlierForms(
  clerk: ClerkLike,
  text: TextPort,
  given: readonly Comparison[],
  equivalences: readonly (Equivalence | undefined)[],
  budget: Budget,
): Promise<(readonly Comparison[])[]> {
  const asBytes = { text, decode: (_key: Uint8Array, value: Uint8Array) => value }
  const changes: [version: number, position: number, sent: Comparison][] = []
  for (const [i, each] of given.entries()) {
    if (equivalences[i] === undefined) continue
    const limit = changes.length + MAX_VERSIONS
    for await (const { version, value } of versionsOf(clerk, asBytes, each.key, () => budget, {})) {
      changes.push([version, i, byBytes(each, equivalences[i], value)])
      if (changes.length === limit) break
    }
  }
  const forms = [given]
  for (const [, i, sent] of changes.sort(([a], [b]) => a - b))
    if (forms.at(-1)![i] !== sent) forms.push(forms.at(-1)!.with(i, sent))
  return forms.reverse()
}
