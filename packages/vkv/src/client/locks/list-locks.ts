// Lists locks with their holders and waiters.
import { copyOf, EMPTY_BYTES, utf8Of } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { encodeRange, TABLE_LOCKS } from '../../core/wire/queries/queries.js'
import { decodeRangeReply, type RangeEntry } from '../../core/wire/replies/replies.js'
import { abortCheck, Budget, type Options } from '../calls/budget.js'
import { checkOptions, KNOWN } from '../calls/known-options.js'
import type { KvPorts } from '../ports.js'
import { lockInfoOf, withSemaphores, type LockInfo } from './lock-info.js'

/** Options of the list of locks. */
export interface ListLocksOptions extends Options {
  readonly prefix?: string
  /** Lists each semaphore as one entry, in place of the locks of its permits and its queue. Default false. */
  readonly semaphores?: boolean | undefined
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
  const locks = readLocks(read, prefix, (entry) => lockInfoOf(entry, ports.text))
  const check = abortCheck(clerk, options, 'locks')
  for await (const lock of options.semaphores === true ? withSemaphores(locks, options.prefix) : locks) {
    check()
    yield lock
  }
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
