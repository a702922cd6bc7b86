// Lists locks with their holders and waiters.
import { copyOf, EMPTY_BYTES, utf8Of, type TextPort } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { QUEUE_SUFFIX } from '../../core/wire/operations/permit-names.ts'
import { encodeRange, TABLE_LOCKS } from '../../core/wire/queries/queries.ts'
import { decodeWaiters, encodeWaiters } from '../../core/wire/queries/waiters.ts'
import { decodeRangeReply, type RangeEntry } from '../../core/wire/replies/replies.ts'
import { abortCheck, Budget, type Options } from '../calls/budget.ts'
import { checkOptions, KNOWN } from '../calls/known-options.ts'
import type { KvPorts } from '../ports.ts'
import { lockInfoOf, withSemaphores, type LockInfo } from './lock-info.ts'

/** Options of the list of locks. */
export interface ListLocksOptions extends Options {
  readonly prefix?: string
  /** Lists each semaphore as one entry, in place of the locks of its permits and its queue. Default false. */
  readonly semaphores?: boolean | undefined
  /** Also lists who waits, with one more request for each lock that has waiters. Default false. */
  readonly waiting?: boolean | undefined
}

const PAGE = 1_000

/**
 * Lists locks in the order of their names. A lock is listed if it is held, if a client is waiting for it, or if its
 * last holder did not release it.
 */
export async function* listLocks(
  clerk: ClerkLike,
  ports: KvPorts,
  options: ListLocksOptions = {},
): AsyncGenerator<LockInfo, void, undefined> {
  checkOptions(options, KNOWN.locks, 'locks')
  const prefix = options.prefix === undefined ? EMPTY_BYTES : utf8Of(options.prefix, 'prefix', ports.text)
  const read = (query: Uint8Array) => clerk.read(query, new Budget(clerk, ports, options).next('locks'))
  // A name need not be valid UTF-8.
  const nameBytes = new WeakMap<LockInfo, Uint8Array>()
  const locks = readLocks(read, prefix, (entry) => {
    const lock = lockInfoOf(entry, ports.text)
    if (lock.waiters > 0) nameBytes.set(lock, entry.key)
    return lock
  })
  const check = abortCheck(clerk, options, 'locks')
  for await (const lock of options.semaphores === true ? withSemaphores(locks, options.prefix) : locks) {
    check()
    if (options.waiting !== true || lock.waiters === 0) yield lock
    else {
      const queue = nameBytes.get(lock) ?? queueOfSemaphore(lock, ports.text)
      yield { ...lock, waiting: await waitersOf(read, queue, ports.text) }
    }
  }
}

/** The name of the lock in whose queue the waiters of a semaphore are. */
export function queueOfSemaphore({ name }: LockInfo, text: TextPort): Uint8Array {
  return utf8Of(name + QUEUE_SUFFIX, 'name', text)
}

/** The process names of a lock's first waiters. */
export async function waitersOf(
  read: (query: Uint8Array) => Promise<Uint8Array>,
  lock: Uint8Array,
  text: TextPort,
): Promise<string[]> {
  return decodeWaiters(await read(encodeWaiters(lock))).map((name) => text.decode(name))
}

/** Reads the records of the locks with a prefix, one page at a time. */
export async function* readLocks<T>(
  read: (query: Uint8Array) => Promise<Uint8Array>,
  prefix: Uint8Array,
  convert: (entry: RangeEntry) => T,
): AsyncGenerator<T, void, undefined> {
  for (let after: Uint8Array = EMPTY_BYTES; ;) {
    const page = decodeRangeReply(await read(encodeRange({ table: TABLE_LOCKS, prefix, after, limit: PAGE })))
    for (const entry of page.entries) yield convert(entry)
    const last = page.entries.at(-1)
    if (!page.more || last === undefined) return
    after = copyOf(last.key)
  }
}
