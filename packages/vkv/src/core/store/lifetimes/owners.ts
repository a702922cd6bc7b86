// Ownership of sessions and caches (PROTOCOL 10). The IDs of sessions and caches are easy to guess, and a token's
// prefixes cannot restrict them. Each session or cache therefore belongs to the token that opened it, and appears not
// to exist to any other token. A session or cache that was opened without a token is available to everyone.
//
//   id (8 bytes, big-endian) · u8 1 → u53 serial of the token       stored in the sessions' `bound` table
import { readU53, Writer, type Index, type LimitUse, type TokenCounts } from '@coppice/protocol'
import type { Asker } from '@coppice/replica'
import { ID_BYTES, writeOrdered } from '../../table/expiry-index.ts'
import type { Table } from '../../table/table.ts'

/**
 * The byte after the ID that marks a table row as an owner row. Rows for keys that are bound to a session have 0 there.
 */
const OWNER = 1
const NAME_BYTES = ID_BYTES + 1

export class Owners {
  /** The caller of the operation being applied. */
  asker: Asker | undefined
  /** Whether limits count for each token, and not for all callers together (vkv/12). */
  hasOwnLimits = false
  /** Whether a revoked or expired token keeps its prefixes when idempotency keys are compared (vkv/13). */
  separatesEndedTokens = false
  readonly #table: Table
  readonly #name = new Uint8Array(NAME_BYTES)
  readonly #serial = new Writer(8)

  constructor(table: Table) {
    this.#table = table
    this.#name[ID_BYTES] = OWNER
  }

  /** The serial number of the current caller's token or user, or 0. */
  get caller(): Index {
    return this.asker?.serial ?? 0
  }

  /** The owner to store in a new waiter or idempotency key. Before vkv/12, these have none. */
  get storedCaller(): Index {
    return this.hasOwnLimits ? this.caller : 0
  }

  /** Whether a token can get no more of something. `total` is what counts against the limit before vkv/12. */
  isFull(counts: TokenCounts, token: Index, limit: number, total = counts.total): boolean {
    return this.hasOwnLimits ? counts.isFull(token, limit) : total >= limit
  }

  /** The counterpart of `isFull` for monitoring. */
  useOf(counts: TokenCounts, limit: number, total = counts.total): Omit<LimitUse, 'name'> {
    return { ...(this.hasOwnLimits ? counts.useOf(limit) : { used: total, limit }), holder: counts.largest }
  }

  /**
   * Records the current caller as the owner of a new session or cache. `id` is the index of the log entry that opened
   * it.
   */
  opened(id: Index): void {
    if (this.asker === undefined) return
    const w = this.#serial
    w.reset()
    w.u53(this.asker.serial)
    this.#table.put(this.#find(id), id, this.#name, 0, NAME_BYTES, w.buffer, 0, w.length)
  }

  /** Forgets the owner of a session or cache, and returns it, or 0. */
  ended(index: Index, id: Index): Index {
    const owner = this.ownerOf(id)
    if (owner !== undefined) this.#table.remove(this.#find(id), index)
    return owner ?? 0
  }

  /** Returns `id` if the caller may use it, and otherwise 0, which is never a valid ID. */
  own(id: Index): Index {
    if (this.asker === undefined) return id
    // A user's access to a lease depends on its keys instead (etcd/lease-access.ts).
    if (this.asker.ranges !== undefined) return id
    const owner = this.ownerOf(id)
    return owner === undefined || owner === this.asker.serial ? id : 0
  }

  /** Returns the serial number of the token or user that has opened a session or cache. */
  ownerOf(id: Index): Index | undefined {
    const handle = this.#find(id)
    return handle === 0 ? undefined : readU53(this.#table.valueOf(handle), 0)
  }

  /** Like `own`, for operations that only end a session. An administrator may end another token's session. */
  endable(id: Index): Index {
    return this.asker?.scopes.includes('admin') === true ? id : this.own(id)
  }

  #find(id: Index): number {
    writeOrdered(this.#name, 0, id)
    return this.#table.find(this.#name, 0, NAME_BYTES)
  }
}
