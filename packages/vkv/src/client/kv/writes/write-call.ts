// Submits the operation of one write until the store accepts it. The write is retried while cache leases block it
// (PROTOCOL 9), and while the group runs a version that does not support the operation (docs/design/versions.md).
// During the retries, later ordered writes of the connection wait for this write.
import { WriteSlot, type ClerkLike, type SubmitOptions } from '@coppice/clerk/core'
import { CoppiceError, saysFormatIsNewer, type Millis } from '@coppice/protocol'
import { keysOfMerge, OP_MERGE } from '../../../core/wire/operations/merge-operations.js'
import { ParsedWrite } from '../../../core/wire/operations/operations.js'
import { WRITE_BLOCKED } from '../../../core/wire/replies/replies.js'
import { encodeRevokeLeases, MAX_REVOKED_KEYS } from '../../../core/wire/operations/revoke-leases.js'
import { eachWrittenKey } from '../../../core/wire/operations/written-keys.js'
import type { Budget } from '../../calls/budget.js'
import { fallbacks } from './keyed-write.js'
import { places } from './reserved-place.js'

/** The backoff after a blocked attempt. Live caches return their leases within a round trip. */
const FIRST_BLOCKED_MS = 2
const MAX_BLOCKED_MS = 50
/**
 * The delay, in ms, before retrying an operation that the group rejected as unsupported. A new group learns within a
 * second which operations its members support.
 */
const UNSUPPORTED_MS = 200
/** The waits before an operation gives way to its fallback. A group that can support it switches within a round trip. */
export const SWITCH_WAITS_MS: readonly Millis[] = [10, 40, 150, 300]
/** When this many writes are queued after a blocked write, the cache leases on their keys are revoked in advance. */
const MIN_BACKLOG = 16

interface Blocked {
  readonly kind: 'blocked'
  /** The longest time, in ms, for which the cache leases that block the write can still last. */
  readonly waitMs: Millis
}
export type Decode<Reply> = (bytes: Uint8Array) => Reply | Blocked
export type Accepted<Reply> = Exclude<Reply, Blocked>

/** Submits a write of one operation. The first attempt is submitted before this returns. */
export async function submitOperation<Reply extends { readonly kind: string }>(
  clerk: ClerkLike,
  operation: Uint8Array,
  budget: Budget,
  what: string,
  decode: Decode<Reply>,
): Promise<Accepted<Reply>> {
  const call = new WriteCall(clerk, budget, what)
  try {
    return await call.submit(operation, decode)
  } finally {
    call.end()
  }
}

/** One write, which may consist of several operations. Its owner must call `end`. */
export class WriteCall {
  readonly #clerk: ClerkLike
  readonly #budget: Budget
  readonly #what: string
  readonly #slot: WriteSlot
  readonly #hasNoEffect: SubmitOptions['hasNoEffect']
  #blockedMs = FIRST_BLOCKED_MS
  /** The message with which the servers last rejected the operation as unsupported. */
  #unsupported = ''

  constructor(clerk: ClerkLike, budget: Budget, what: string, hasNoEffect?: SubmitOptions['hasNoEffect']) {
    this.#hasNoEffect = hasNoEffect
    this.#clerk = clerk
    this.#budget = budget
    this.#what = what
    this.#slot = new WriteSlot(clerk, budget.ordered)
  }

  /**
   * Continues a write whose first attempt was sent by other code and was blocked by cache leases. Must be called in the
   * event loop tick in which that reply arrived.
   */
  wasBlocked(): void {
    this.#slot.hold()
    this.#revokeForBacklog()
  }

  /**
   * Submits one operation of this write. `continues` returns whether a reply requires another operation to follow. With
   * `waitsMs`, a group that lacks the operation gets only these waits to switch, and its refusal is then thrown.
   */
  async submit<Reply extends { readonly kind: string }>(
    operation: Uint8Array,
    decode: Decode<Reply>,
    continues?: (reply: Uint8Array) => boolean,
    waitsMs?: readonly Millis[],
  ): Promise<Accepted<Reply>> {
    const isUnfinished = (reply: Uint8Array): boolean => reply[0] === WRITE_BLOCKED || continues?.(reply) === true
    const clerk = this.#clerk
    for (let refusals = 0; ;) {
      let chooseOperation: SubmitOptions['chooseOperation']
      if (fallbacks.has(operation)) {
        // One request at a time finds out what the group supports, so that a refusal lets no later write overtake it.
        chooseOperation = () => {
          if (fallsBackIn.get(clerk) === this.#epoch) operation = fallbacks.get(operation) ?? operation
          return [operation, fallbacks.has(operation) && !needNoFallback.has(clerk)]
        }
        chooseOperation()
      }
      const isRefused = (error: CoppiceError): boolean =>
        (waitsMs !== undefined || fallbacks.has(operation)) && lacksSupport(error)
      let bytes: Uint8Array
      try {
        const own = { chooseOperation, hasNoEffect: this.#hasNoEffect }
        // In Node 20, spreading these objects is much slower.
        const options = Object.assign(own, this.#budget.next(this.#what), places.get(this.#budget))
        bytes = await this.#slot.submit(operation, options, isUnfinished, isRefused)
        if (fallbacks.has(operation)) needNoFallback.add(clerk)
      } catch (error) {
        const waitMs = (waitsMs ?? SWITCH_WAITS_MS)[refusals] ?? Infinity
        if (!(error instanceof CoppiceError && isRefused(error))) await this.#awaitSupport(error)
        // Most of the call's time is left for the older form.
        else if (error.unsupported === true && 3 * waitMs < this.#budget.deadline.leftMs) {
          refusals++
          await this.#budget.pause(waitMs, this.#what)
        } else if (waitsMs !== undefined) throw error
        else fallsBackIn.set(clerk, this.#epoch)
        continue
      }
      const reply = decode(bytes)
      if (reply.kind !== 'blocked') return reply as Accepted<Reply>
      this.#revokeForBacklog()
      await this.#budget.pause(Math.min(this.#blockedMs, (reply as Blocked).waitMs + 1), this.#what)
      this.#blockedMs = Math.min(2 * this.#blockedMs, MAX_BLOCKED_MS)
    }
  }

  get #epoch(): number {
    return this.#clerk.configuration?.epoch ?? 0
  }

  end(): void {
    this.#slot.release()
  }

  /**
   * Waits before a retry if the operation was rejected as unsupported, and otherwise rethrows the error. If the call
   * then times out, the error message states which version is missing.
   */
  async #awaitSupport(error: unknown): Promise<void> {
    if (!(error instanceof CoppiceError)) throw error
    if (error.unsupported === true) {
      this.#unsupported = error.message
      return this.#budget.pause(UNSUPPORTED_MS, error.message)
    }
    const isLate = error.code === 'TIMEOUT' && this.#unsupported !== ''
    throw isLate ? new CoppiceError(`${error.message}: ${this.#unsupported}`, error) : error
  }

  /**
   * Revokes the cache leases on the keys of the queued writes in one request. Without this, a burst of writes to cached
   * keys would take several round trips for each key.
   */
  #revokeForBacklog(): void {
    const clerk = this.#clerk
    if (revoking.has(clerk)) return
    const backlog = this.#slot.waiting(MAX_REVOKED_KEYS)
    if (backlog.length < MIN_BACKLOG) return
    revoking.add(clerk)
    // A failure costs only time: each write still revokes the leases on its own keys.
    const done = (): void => void revoking.delete(clerk)
    clerk.submit(encodeRevokeLeases(keysOf(backlog)), { ordered: false }).then(done, done)
  }
}

/** The epoch in which a clerk's group has last needed a fallback. An upgrade of its members begins a new epoch. */
const fallsBackIn = new WeakMap<ClerkLike, number>()
/** The clerks whose group has accepted an operation that has a fallback. */
const needNoFallback = new WeakSet<ClerkLike>()

/** Released servers give their refusal no code of its own. */
export const lacksSupport = ({ unsupported, message }: CoppiceError): boolean =>
  unsupported === true || saysFormatIsNewer(message)

/** The clerks that are currently revoking cache leases in advance for their queued writes. */
const revoking = new WeakSet<ClerkLike>()

function keysOf(operations: readonly Uint8Array[]): Uint8Array[] {
  const parsed = new ParsedWrite()
  const keys: Uint8Array[] = []
  for (const operation of operations) {
    if (keys.length >= MAX_REVOKED_KEYS) break
    if (parsed.parse(operation, 0, operation.length) === undefined)
      eachWrittenKey(parsed, operation, (start, end) => keys.push(operation.subarray(start, end)))
    else if (parsed.kind === OP_MERGE) keys.push(...keysOfMerge(operation, parsed.onceEnd > 0 ? parsed.innerStart : 0))
  }
  return keys.slice(0, MAX_REVOKED_KEYS)
}
