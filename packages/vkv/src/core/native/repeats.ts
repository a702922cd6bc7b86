// Detects the operations that a client may have to repeat (PROTOCOL 6, rule O3): a write that cache leases block, a
// range deletion that takes several log entries, and a condition on JSON values that are too large to compare. The primary
// checks for such an operation before it admits the same client's next write.
import type { BytesPort, Index } from '@coppice/protocol'
import type { RepeatRules } from '@coppice/replica'
import type { CacheLeases } from '../store/cache-leases.ts'
import type { Table } from '../table/table.ts'
import { isCacheOperation, LEASED_KEY_AT, OP_CACHE_LEASE } from '../wire/operations/cache-operations.ts'
import { isRangeUnfinished, OP_DELETE_RANGE } from '../wire/operations/delete-range.ts'
import { OP_ONCE } from '../wire/operations/idempotency.ts'
import { jsonConditionsOf } from '../wire/operations/json-conditions.ts'
import { OP_COND_PUT, ParsedOperation } from '../wire/operations/operations.ts'
import { OP_TXN, OP_TXN_TIMED } from '../wire/operations/txn-operations.ts'
import { WRITE_BLOCKED, WRITE_UNDECIDED } from '../wire/replies/replies.ts'
import { eachWrittenKey } from '../wire/operations/written-keys.ts'
import { MAX_PARSED_BYTES } from './json/json-comparer.ts'

/** The first bytes of the operations that may have a condition on a value. */
const MAY_COMPARE = [OP_COND_PUT, OP_TXN, OP_TXN_TIMED, OP_ONCE]

/** The state machine's state as of the last applied entry. */
interface Applied {
  caches(): CacheLeases
  keys(): Table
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
  /** The size of the operations that may not be applied yet, which bounds how much any value is about to grow. */
  #admittedBytes = 0
  /** The log index of the newest of them. */
  #admittedAt: Index = 0

  constructor(bytes: BytesPort, applied: Applied) {
    this.#bytes = bytes
    this.#applied = applied
  }

  isPossible(index: Index, b: Uint8Array, start: number, end: number): boolean {
    const kind = b[start]!
    if (this.#applied.lastIndex() >= this.#admittedAt) this.#admittedBytes = 0
    this.#admittedBytes += end - start
    this.#admittedAt = index
    if (kind === OP_DELETE_RANGE || this.#mayBeUndecided(b, start, end)) return true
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
    return (
      reply[0] === WRITE_BLOCKED ||
      reply[0] === WRITE_UNDECIDED ||
      (b[start] === OP_DELETE_RANGE && isRangeUnfinished(reply))
    )
  }

  #mayBeUndecided(b: Uint8Array, start: number, end: number): boolean {
    if (!MAY_COMPARE.includes(b[start]!)) return false
    this.#op.parse(b, start, end)
    const keys = this.#applied.keys()
    let bytes = 0
    for (const { keyStart, keyEnd } of jsonConditionsOf(this.#op, b)) {
      const handle = keys.find(b, keyStart, keyEnd)
      bytes += (handle === 0 ? 0 : keys.valueLengthOf(handle)) + this.#admittedBytes
    }
    return bytes > MAX_PARSED_BYTES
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
