// The HTTP routes /locks and /sessions of a replica, for callers that are authorized to list them.
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import { nodeText } from '@coppice/runtime'
import { routesOf, type Route } from '@coppice/runtime/server'
import { queueOfSemaphore, readLocks, waitersOf } from '../client/locks/list-locks.ts'
import { lockInfoOf, withSemaphores, type LockInfo } from '../client/locks/lock-info.ts'
import { decodeSession } from '../core/store/lifetimes/session-table.ts'
import { decodeLock } from '../core/store/locks/lock-record.ts'
import { encodeRange, TABLE_SESSIONS } from '../core/wire/queries/queries.ts'
import { decodeRangeReply, type RangeEntry } from '../core/wire/replies/replies.ts'
import { leaseOfSession } from '../core/etcd/lease-text.ts'
import { readerOf, type Read } from './key-queries.ts'

/** Maximum number of entries in a response, which is meant for people to read. */
const MOST = 100

/** A fencing token is the index of the entry that granted the lock, so the age of that entry is the age of the hold. */
type AgeOf = GroupAccess['entryAge']

/**
 * Returns the routes. `?prefix=TEXT` restricts /locks to names with that prefix, and `?semaphores=true` makes each
 * semaphore one entry.
 */
export function shownTables(readAs: ReadAs, ageOf: AgeOf): ReadonlyMap<string, Route> {
  return routesOf({
    '/locks': ({ who, url }) => locksShown(readerOf(readAs, who), url.searchParams, ageOf),
    '/sessions': ({ who }) => sessionsShown(readerOf(readAs, who)),
  })
}

async function locksShown(read: Read, parameters: URLSearchParams, ageOf: AgeOf): Promise<object> {
  const prefix = parameters.get('prefix') ?? ''
  const locks = readLocks(read, Buffer.from(prefix), (entry) => ({ ...lockInfoOf(entry, nodeText), entry }))
  const entries: object[] = []
  for await (const lock of parameters.get('semaphores') === 'true' ? withSemaphores(locks, prefix) : locks) {
    if (entries.length === MOST) return { more: true, entries }
    const queue = 'entry' in lock ? lock.entry.key : queueOfSemaphore(lock, nodeText)
    const waiting = lock.waiters === 0 ? undefined : await waitersOf(read, queue, nodeText)
    entries.push({ ...('entry' in lock ? lockShown(lock.entry, ageOf) : semaphoreShown(lock, ageOf)), waiting })
  }
  return { more: false, entries }
}

async function sessionsShown(read: Read): Promise<object> {
  const { more, entries } = decodeRangeReply(await read(encodeRange({ table: TABLE_SESSIONS, limit: MOST })))
  return { more, entries: entries.map(sessionShown) }
}

/** `held` is the number of permits, of which `holders` has the oldest. Each holder has the fields of a lock. */
function semaphoreShown(lock: LockInfo, ageOf: AgeOf): object {
  const { limit, weight, holders } = lock.semaphore!
  const shown = holders
    .slice(0, MOST)
    .map((each) => ({ ...heldShown(each), weight: each.weight, age: ageOf(each.token) }))
  return { ...heldShown(lock), semaphore: { limit, weight, held: holders.length, holders: shown } }
}

function heldShown({ name, token, waiters, owner }: LockInfo): object {
  return { name, token, state: 'held', waiters, says: owner, hex: Buffer.from(name).toString('hex') }
}

function lockShown({ key, value }: RangeEntry, ageOf: AgeOf): object {
  const { fence, granted, waiters, value: holderValue } = decodeLock(value)
  const state = granted || (fence === 0 && waiters > 0) ? 'passed on' : fence === 0 ? 'free' : 'held'
  return {
    name: textOf(key),
    token: fence,
    state,
    waiters,
    says: textOf(holderValue),
    hex: Buffer.from(key).toString('hex'),
    age: state === 'held' ? ageOf(fence) : undefined,
  }
}

function sessionShown({ key, value }: RangeEntry): object {
  const { id, name, ttlMs, keys } = decodeSession(key, value)
  return { id, name: textOf(name), ttlMs, keys, lease: leaseOfSession(textOf(name)) }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}
