// What the lock table knows about semaphores (PROTOCOL 9): the weights in use, and the waiters for permits.
import { assert, copyOfRange, copyRange, EMPTY_BYTES, messageWriter } from '@coppice/protocol'
import type { Table } from '../../table/table.ts'
import { MAX_OWNER_BYTES } from '../../wire/operations/operations.ts'
import {
  parsePermit,
  PERMIT_INFIX,
  PERMIT_SUFFIX_CHARS,
  QUEUE_SUFFIX,
  SWEEPER,
  type Share,
} from '../../wire/operations/permit-names.ts'
import { byteName } from '../../wire/byte-name.ts'
import type { Membership } from './lock-queue.ts'
import { decodeLock, FREE, type LockRecord } from './lock-record.ts'

const QUEUE = Uint8Array.from(QUEUE_SUFFIX, (char) => char.charCodeAt(0))

/** The weights of all held permits, whether the store granted them or a client took their locks. Not in snapshots. */
export class PermitWeights {
  /** For each semaphore with a held permit, the total weight by the limit that the holders have stated. */
  readonly #bySemaphore = new Map<string, Map<number, number>>()

  /** Whether the held permits and this one fit within the lowest of their limits. `isHeld`: it is one of them. */
  fits(permit: Uint8Array, isHeld = false): boolean {
    const share = shareOf(permit)!
    let total = isHeld ? 0 : share.weight
    let lowest = share.limit
    for (const [limit, weight] of this.#bySemaphore.get(share.semaphore) ?? []) {
      total += weight
      lowest = Math.min(lowest, limit)
    }
    return total <= lowest
  }

  /** Must be called for every change of a lock's record. */
  changed(name: Uint8Array, old: LockRecord, next: LockRecord): void {
    const sign = Number(hasWeight(next)) - Number(hasWeight(old))
    const share = sign === 0 ? undefined : shareOf(name)
    if (share === undefined) return
    const weights = this.#bySemaphore.get(share.semaphore) ?? new Map<number, number>()
    const weight = (weights.get(share.limit) ?? 0) + sign * share.weight
    assert(weight >= 0, 'a permit has ended that was not counted')
    if (weight > 0) weights.set(share.limit, weight)
    else weights.delete(share.limit)
    if (weights.size > 0) this.#bySemaphore.set(share.semaphore, weights)
    else this.#bySemaphore.delete(share.semaphore)
  }

  /** Counts the permits of a snapshot that has been loaded. */
  loaded(locks: Table): void {
    locks.scan(EMPTY_BYTES, 0, 0, false, (handle) => {
      const name = locks.keyOf(handle)
      if (mayBePermit(name)) this.changed(name, FREE, decodeLock(locks.valueOf(handle)))
      return true
    })
  }
}

/** Returns the name of the semaphore's queue, if the lock is named like such a queue or like a permit. */
export function queueOf(name: Uint8Array): Uint8Array | undefined {
  if (hasTextAt(name, name.length - QUEUE.length, QUEUE_SUFFIX)) return name
  return mayBePermit(name) ? joined(name, name.length - PERMIT_SUFFIX_CHARS, QUEUE) : undefined
}

/**
 * Returns the queue in which `owner` waits for a permit, and its owner id there. That id is the permit's suffix, padded
 * to the longest id that a client may choose, followed by `owner`. Its length thus marks a waiter for a permit.
 */
export function waiterFor(permit: Uint8Array, owner: Uint8Array): Membership {
  const suffix = new Uint8Array(MAX_OWNER_BYTES)
  copyRange(permit, permit.length - PERMIT_SUFFIX_CHARS, permit.length, suffix, 0)
  return { name: queueOf(permit)!, owner: joined(suffix, MAX_OWNER_BYTES, owner) }
}

/** The inverse of `waiterFor`. Returns undefined if the waiter wants the lock `queue` itself. */
export function awaitedPermit(queue: Uint8Array, owner: Uint8Array): Membership | undefined {
  if (owner.length <= MAX_OWNER_BYTES) return undefined
  const name = joined(queue, queue.length - QUEUE.length, owner, PERMIT_SUFFIX_CHARS)
  return { name, owner: copyOfRange(owner, MAX_OWNER_BYTES, owner.length) }
}

/** A quick test that spares ordinary locks the parsing of their names. */
export function mayBePermit(name: Uint8Array): boolean {
  return hasTextAt(name, name.length - PERMIT_SUFFIX_CHARS, PERMIT_INFIX)
}

function shareOf(name: Uint8Array): Share | undefined {
  return mayBePermit(name) ? parsePermit(byteName(name)) : undefined
}

function hasWeight({ fence, value, isPermit }: LockRecord): boolean {
  return fence !== 0 && (isPermit || value.length !== SWEEPER.length || !hasTextAt(value, 0, SWEEPER))
}

function hasTextAt(b: Uint8Array, at: number, text: string): boolean {
  if (at < 0) return false
  for (let i = 0; i < text.length; i++) if (b[at + i] !== text.charCodeAt(i)) return false
  return true
}

/** Joins the beginnings of two names. */
function joined(first: Uint8Array, firstEnd: number, second: Uint8Array, secondEnd = second.length): Uint8Array {
  const w = messageWriter(firstEnd + secondEnd)
  w.rawRange(first, 0, firstEnd)
  w.rawRange(second, 0, secondEnd)
  return w.buffer
}
