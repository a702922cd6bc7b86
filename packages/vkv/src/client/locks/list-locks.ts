// Lists locks with their holders and waiters.
import { copyOf, EMPTY_BYTES, utf8Of, type Index } from '@coppice/protocol'
import type { ClerkLike } from '@coppice/clerk/core'
import { decodeLock } from '../../core/store/locks/lock-record.js'
import { encodeRange, TABLE_LOCKS } from '../../core/wire/queries.js'
import { decodeRangeReply } from '../../core/wire/replies.js'
import { Budget, type Options } from '../calls/budget.js'
import { checkOptions, KNOWN } from '../calls/known-options.js'
import type { KvPorts } from '../ports.js'

/** A lock as the store sees it. */
export interface LockInfo {
  readonly name: string
  /**
   * The holder's fencing token, or 0 if the lock is free. A free lock is listed only if it has waiters or if its last
   * holder did not release it.
   */
  readonly token: Index
  /**
   * The time at which the current holder's lock expires, in ms of the log's elapsed time. After that time, the next
   * client that requests the lock gets it.
   */
  readonly expiry: number
  readonly waiters: number
  /** The holder's description: the `owner` of a lock, or the `value` of a leader. */
  readonly owner: string
}

const PAGE = 1_000

/**
 * Lists locks in the order of their names. A lock is listed if it is held, if a client is waiting for it, or if its
 * last holder did not release it.
 */
export async function* listLocks(
  clerk: ClerkLike,
  ports: KvPorts,
  options: Options & { readonly prefix?: string | undefined } = {},
): AsyncGenerator<LockInfo, void, undefined> {
  checkOptions(options, KNOWN.locks, 'locks')
  const prefix = options.prefix === undefined ? EMPTY_BYTES : utf8Of(options.prefix, 'prefix', ports.text)
  let after: Uint8Array = EMPTY_BYTES
  for (;;) {
    const query = encodeRange({ table: TABLE_LOCKS, prefix, after, limit: PAGE })
    const page = decodeRangeReply(await clerk.read(query, new Budget(clerk, ports, options).next('locks')))
    for (const entry of page.entries) {
      const lock = decodeLock(entry.value)
      yield {
        name: ports.text.decode(entry.key),
        token: lock.fence,
        expiry: lock.expiry,
        waiters: lock.waiters,
        owner: ports.text.decode(lock.value),
      }
    }
    const last = page.entries[page.entries.length - 1]
    if (!page.more || last === undefined) return
    after = copyOf(last.key)
  }
}
