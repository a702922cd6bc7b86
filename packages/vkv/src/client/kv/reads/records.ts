// Reads keys together with their lifetimes and mergeable types, for the coppice command.
import type { Index, Millis } from '@coppice/protocol'
import type { KeyRecord } from '../../../core/store/key-record.ts'
import type { PastRangeQuery } from '../../../core/wire/queries/past-queries.ts'
import { mergeableKind } from '../../../core/wire/replies/past-replies.ts'
import { Budget } from '../../calls/budget.ts'
import type { Db } from '../../db.ts'
import type { ReadOptions } from '../kv-types.ts'
import { pageAt } from './past.ts'

const PAGE_KEYS = 1_000

/**
 * Yields the keys with a prefix as they are now, page by page and all at one index. Throws CompactedError if the key
 * history stops reaching back to that index. `wallMs` dates the ends of their ttls.
 */
export async function* recordsUnder(db: Db, prefix: Uint8Array, wallMs?: () => Millis): AsyncGenerator<KeyRecord[]> {
  for await (const { index } of db.kv.bytes.keys({ prefix, limit: 1 }).pages()) {
    for await (const page of recordsAt(db, index - 1, { prefix, rules: true }, {}, wallMs))
      yield page.filter(({ ttlMs }) => ttlMs !== 0)
    return
  }
}

/** Returns the name of the rule that a key has now. */
export async function ruleOf({ clerk, kv, ports }: Db, key: Uint8Array): Promise<string | undefined> {
  for await (const { index } of kv.bytes.keys({ prefix: key, limit: 1 }).pages()) {
    const query = { prefix: key, at: index - 1, limit: 1, keysOnly: true, rules: true }
    const [first] = (await pageAt(clerk, query, new Budget(clerk, ports, {}), {})).entries
    if (first?.merged !== undefined && first.key.length === key.length)
      return mergeableKind(first.merged, (name) => ports.text.decode(name)).accept
  }
  return undefined
}

/** Yields the keys of a range as they were right after entry `at`. It reads one page ahead. */
export async function* recordsAt(
  { clerk, ports }: Db,
  at: Index,
  range: Omit<PastRangeQuery, 'at' | 'limit' | 'reverse'>,
  options: ReadOptions = {},
  wallMs?: () => Millis,
): AsyncGenerator<KeyRecord[]> {
  const read = async (after: Uint8Array | undefined) => ({
    ...(await pageAt(clerk, { ...range, after, at, limit: PAGE_KEYS }, new Budget(clerk, ports, options), options)),
    // The caller may take the page much later.
    readAt: wallMs?.(),
  })
  for (let reading = read(range.after); ;) {
    const { entries, next, readAt } = await reading
    if (next !== undefined) {
      reading = read(next)
      // The next iteration awaits this promise and gets its error.
      reading.catch(() => undefined)
    }
    yield entries.map(({ key, value, ttlMs, session, merged }) => {
      const mergeable = merged && mergeableKind(merged, (name) => ports.text.decode(name))
      const expiresAt = ttlMs === undefined || readAt === undefined ? undefined : readAt + ttlMs
      return { key, value, ttlMs, expiresAt, session: session?.id, mergeable }
    })
    if (next === undefined) return
  }
}
