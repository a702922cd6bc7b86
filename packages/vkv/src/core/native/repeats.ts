// Detects the operations that a client may have to repeat (PROTOCOL 6, rule O3): a write that cache leases block, and a
// range deletion that takes several log entries. The primary checks for such an operation before it admits the same
// client's next write.
import type { BytesPort, Index } from '@coppice/protocol'
import type { RepeatRules } from '@coppice/replica'
import type { CacheLeases } from '../store/cache-leases.js'
import { isCacheOperation, LEASED_KEY_AT, OP_CACHE_LEASE } from '../wire/operations/cache-operations.js'
import { isRangeUnfinished, OP_DELETE_RANGE } from '../wire/operations/delete-range.js'
import { ParsedOperation } from '../wire/operations/operations.js'
import { WRITE_BLOCKED } from '../wire/replies/replies.js'
import { eachWrittenKey } from '../wire/operations/written-keys.js'

/** The state machine's state as of the last applied entry. */
interface Applied {
  caches(): CacheLeases
  lastIndex(): Index
}

export class Repeats implements RepeatRules {
  readonly #applied: Applied
  readonly #bytes: BytesPort
  readonly #op = new ParsedOperation()
  /** Keys for which a lease request is in the log, but may not be applied yet. */
  readonly #requested = new Set<string>()
  /** The log index of the newest cache lease request in `#requested`. */
  #requestedAt: Index = 0

  constructor(bytes: BytesPort, applied: Applied) {
    this.#bytes = bytes
    this.#applied = applied
  }

  isPossible(index: Index, b: Uint8Array, start: number, end: number): boolean {
    const kind = b[start]!
    if (kind === OP_DELETE_RANGE) return true
    const requested = this.#requested
    if (requested.size > 0 && this.#applied.lastIndex() >= this.#requestedAt) requested.clear()
    if (kind === OP_CACHE_LEASE) {
      requested.add(this.#bytes.latin1(b, start + LEASED_KEY_AT, end))
      this.#requestedAt = Math.max(this.#requestedAt, index)
    }
    const caches = this.#applied.caches()
    if ((caches.idle && requested.size === 0) || isCacheOperation(kind)) return false
    return this.#writesLeasedKey(caches, b, start, end)
  }

  isNeeded(b: Uint8Array, start: number, reply: Uint8Array): boolean {
    return reply[0] === WRITE_BLOCKED || (b[start] === OP_DELETE_RANGE && isRangeUnfinished(reply))
  }

  #writesLeasedKey(caches: CacheLeases, b: Uint8Array, start: number, end: number): boolean {
    const requested = this.#requested
    let isLeased = false
    this.#op.parse(b, start, end)
    eachWrittenKey(this.#op, b, (keyStart, keyEnd) => {
      isLeased ||= caches.isLeased(b, keyStart, keyEnd)
      isLeased ||= requested.size > 0 && requested.has(this.#bytes.latin1(b, keyStart, keyEnd))
    })
    return isLeased
  }
}
