// The HTTP routes /locks and /sessions of a replica, for callers that are authorized to list them.
import {
  numbersInCursor,
  PAGE_ENTRIES,
  pageOf,
  type Listing,
  type SessionEntry,
  type WaiterEntry,
} from '@coppice/monitoring'
import type { GroupAccess, ReadAs } from '@coppice/replica/server'
import { nodeText } from '@coppice/runtime'
import { HttpError, routesOf, type Route } from '@coppice/runtime/server'
import { queueOfSemaphore, readLocks, waitersOf } from '../client/locks/list-locks.ts'
import {
  lockInfoOf,
  semaphoreOf,
  withSemaphores,
  type LockInfo,
  type SemaphoreInfo,
} from '../client/locks/lock-info.ts'
import { decodeSession } from '../core/store/lifetimes/session-table.ts'
import { decodeLock } from '../core/store/locks/lock-record.ts'
import { ID_BYTES, writeOrdered } from '../core/table/expiry-index.ts'
import { parsePermit, PERMIT_INFIX, QUEUE_SUFFIX } from '../core/wire/operations/permit-names.ts'
import { encodeRange, TABLE_LOCKS, TABLE_SESSIONS } from '../core/wire/queries/queries.ts'
import { decodeWaiterPage, encodeWaiters } from '../core/wire/queries/waiters.ts'
import { decodeRangeReply, type RangeEntry } from '../core/wire/replies/replies.ts'
import { leaseOfSession } from '../core/etcd/lease-text.ts'
import { readerOf, type Read } from './key-queries.ts'
import { bytesIn } from './parameters.ts'

/** A fencing token is the index of the entry that granted the lock, so the age of that entry is the age of the hold. */
type AgeOf = GroupAccess['entryAge']

/**
 * Returns the routes. `?prefix=TEXT` restricts /locks to names with that prefix, and `?semaphores=true` makes each
 * semaphore one entry. `?list=holders` and `?list=waiters` list those of `lock=HEX` or of `semaphore=HEX`.
 */
export function shownTables(readAs: ReadAs, ageOf: AgeOf): ReadonlyMap<string, Route> {
  return routesOf({
    '/locks': ({ who, url }) => {
      const shown = LISTS.get(url.searchParams.get('list') ?? 'locks')
      if (shown === undefined) throw new HttpError(400, 'list must be locks, holders or waiters')
      return shown(readerOf(readAs, who), url, ageOf)
    },
    '/sessions': ({ who, url }) => sessionsShown(readerOf(readAs, who), url),
  })
}

const LISTS = new Map<string, (read: Read, url: URL, ageOf: AgeOf) => Promise<object>>([
  ['locks', locksShown],
  ['holders', holdersShown],
  ['waiters', waitersShown],
])

/** The cursor is a count, because the locks of a semaphore may lie on both sides of another lock's name. */
async function locksShown(read: Read, url: URL, ageOf: AgeOf): Promise<object> {
  const prefix = url.searchParams.get('prefix') ?? ''
  const [skip = 0] = numbersInCursor(url, 1)
  const locks = readLocks(read, Buffer.from(prefix), (entry) => ({ ...lockInfoOf(entry, nodeText), entry }))
  const entries: object[] = []
  let seen = 0
  for await (const lock of url.searchParams.get('semaphores') === 'true' ? withSemaphores(locks, prefix) : locks) {
    if (seen++ < skip) continue
    if (entries.length === PAGE_ENTRIES) return pageOf(entries, String(skip + PAGE_ENTRIES))
    const queue = 'entry' in lock ? lock.entry.key : queueOfSemaphore(lock, nodeText)
    const waiting = lock.waiters === 0 ? undefined : await waitersOf(read, queue, nodeText)
    entries.push({ ...('entry' in lock ? lockShown(lock.entry, ageOf) : semaphoreShown(lock, ageOf)), waiting })
  }
  return pageOf(entries, undefined)
}

function lockIn({ searchParams }: URL): { readonly name: Buffer; readonly isSemaphore: boolean } {
  const isSemaphore = searchParams.has('semaphore')
  return { name: bytesIn(Object.fromEntries(searchParams), isSemaphore ? 'semaphore' : 'lock'), isSemaphore }
}

async function holdersShown(read: Read, url: URL, ageOf: AgeOf): Promise<object> {
  const { name, isSemaphore } = lockIn(url)
  if (!isSemaphore) {
    const { entries } = decodeRangeReply(await read(encodeRange({ table: TABLE_LOCKS, prefix: name, limit: 1 })))
    return pageOf(
      entries.filter(({ key }) => name.equals(key)).map((entry) => lockShown(entry, ageOf)),
      undefined,
    )
  }
  const [skip = 0] = numbersInCursor(url, 1)
  const prefix = Buffer.concat([name, Buffer.from(PERMIT_INFIX)])
  const permits = await Array.fromAsync(readLocks(read, prefix, (entry) => lockInfoOf(entry, nodeText)))
  const { holders } = semaphoreOf(permits.filter((permit) => parsePermit(permit.name)?.semaphore === textOf(name)))
  const end = skip + PAGE_ENTRIES
  const shown = holders.slice(skip, end).map((permit) => permitShown(permit, ageOf))
  return pageOf(shown, holders.length > end ? String(end) : undefined)
}

/** The cursor has a place in the lock's queue, and the number of waiters on the earlier pages. */
async function waitersShown(read: Read, url: URL): Promise<Listing<WaiterEntry>> {
  const { name, isSemaphore } = lockIn(url)
  const [from = 0, earlier = 0] = numbersInCursor(url, 2)
  const queue = isSemaphore ? Buffer.concat([name, Buffer.from(QUEUE_SUFFIX)]) : name
  const { names, next } = decodeWaiterPage(await read(encodeWaiters(queue, from)))
  const entries = names.map((each, i) => ({ position: earlier + i + 1, name: textOf(each) }))
  return pageOf(entries, next === 0 ? undefined : `${next}-${earlier + entries.length}`)
}

/** The cursor is the id of the previous page's last session. */
async function sessionsShown(read: Read, url: URL): Promise<object> {
  const after = new Uint8Array(ID_BYTES)
  writeOrdered(after, 0, numbersInCursor(url, 1)[0]!)
  const page = decodeRangeReply(await read(encodeRange({ table: TABLE_SESSIONS, after, limit: PAGE_ENTRIES })))
  const entries = page.entries.map(sessionShown)
  return pageOf(entries, page.more ? String(entries.at(-1)!.id) : undefined)
}

/** `held` is the number of permits, of which `holders` has the oldest. Each holder has the fields of a lock. */
function semaphoreShown(lock: LockInfo, ageOf: AgeOf): object {
  const { limit, weight, holders } = lock.semaphore!
  const shown = holders.slice(0, PAGE_ENTRIES).map((permit) => permitShown(permit, ageOf))
  return { ...heldShown(lock), semaphore: { limit, weight, held: holders.length, holders: shown } }
}

function permitShown(permit: SemaphoreInfo['holders'][number], ageOf: AgeOf): object {
  return { ...heldShown(permit), weight: permit.weight, age: ageOf(permit.token) }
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

function sessionShown({ key, value }: RangeEntry): SessionEntry {
  const { id, name, ttlMs, keys } = decodeSession(key, value)
  return { id, name: textOf(name), ttlMs, keys, lease: leaseOfSession(textOf(name)) }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString()
}
