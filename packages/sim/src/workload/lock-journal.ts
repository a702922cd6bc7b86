// Checks the changes of a lock as they arrive (PROTOCOL 9). Fencing tokens must only grow, and the lock must go to the
// client that has waited longest. A held lock must never be granted to another client, and a waiter that has left the
// queue must not get the lock.
import {
  CHANGE_LOCK_FREE,
  CHANGE_LOCK_GRANTED,
  CHANGE_LOCK_HELD,
  CHANGE_LOCK_LEFT,
  CHANGE_LOCK_QUEUED,
  decodeLockChange,
} from '@coppice/vkv/internal'
import { check } from '../kernel/violation.ts'

/** The state of one lock, as derived from its changes. A contradiction is a violation. */
export class LockJournal {
  readonly #lock: string
  /** The waiters, oldest first. */
  readonly #queue: string[] = []
  /** The owner to which the lock was last granted, unless it has lost the lock since. */
  #owner: string | undefined
  #fence = 0
  /** True if some changes were missed, so there may be an unknown owner and unknown waiters. */
  #gap = false
  #ownerUnknown = false
  /** The number of times that the lock passed from a holder to a waiter. */
  grants = 0
  /** The number of waiters that left the queue without a grant. */
  lefts = 0

  constructor(lock: string) {
    this.#lock = lock
  }

  /** Records that changes were dropped before they could be delivered. */
  gap(): void {
    this.#gap = true
    this.#ownerUnknown = true
    this.#owner = undefined
    this.#queue.length = 0
  }

  /** Checks the next change, in log order. `owner` identifies one attempt to acquire the lock. */
  add(index: number, kind: number, owner: string, payload: Uint8Array): void {
    switch (kind) {
      case CHANGE_LOCK_QUEUED:
        check(!this.#queue.includes(owner), 'lock', () => `${this.#lock}: ${owner} has a second place at ${index}`)
        this.#queue.push(owner)
        return
      case CHANGE_LOCK_LEFT:
        this.#goes(owner, index, 'left')
        this.lefts++
        return
      case CHANGE_LOCK_GRANTED: {
        // The lock must go to the first waiter. After missed changes, an unknown waiter may get it instead, because
        // unknown waiters queued before all known ones.
        check(this.#queue[0] === owner || (this.#gap && !this.#queue.includes(owner)), 'lock', () => {
          return `${this.#lock} was given to ${owner} at ${index}, while ${this.#queue[0] ?? 'nobody'} had waited longest`
        })
        this.#goes(owner, index, 'was given the lock')
        this.grants++
        return this.#given(index, owner, payload)
      }
      case CHANGE_LOCK_HELD: {
        const { fence } = decodeLockChange(payload)
        // The lock has not changed hands: its holder only confirmed a grant or updated the lock's information.
        if (owner === this.#owner && fence === this.#fence) return
        if (this.#ownerUnknown && fence < index) {
          this.#fence = Math.max(this.#fence, fence)
          this.#owner = owner
          this.#ownerUnknown = false
          return
        }
        check(this.#owner === undefined && this.#queue.length === 0, 'lock', () => {
          return `${owner} took ${this.#lock} at ${index}, which ${this.#owner ?? 'nobody'} had and ${this.#queue.length} waited for`
        })
        return this.#given(index, owner, payload)
      }
      case CHANGE_LOCK_FREE:
        check(owner === this.#owner || this.#ownerUnknown, 'lock', () => {
          return `${this.#lock} is free of ${owner} at ${index}, who had not got it`
        })
        this.#owner = undefined
        this.#ownerUnknown = false
        return
      default:
        check(false, 'lock', () => `${this.#lock}: a change of kind ${kind} at ${index}`)
    }
  }

  /** A write guarded by this fencing token was applied at `index`. */
  written(index: number, fence: number): void {
    check(this.#owner !== undefined && fence === this.#fence, 'lock', () => {
      const now = this.#owner === undefined ? 'nobody had it' : `it had fence ${this.#fence}`
      return `a write with fence ${fence} of ${this.#lock} was done at ${index}, when ${now}`
    })
  }

  #given(index: number, owner: string, payload: Uint8Array): void {
    const { fence } = decodeLockChange(payload)
    check(fence === index && fence > this.#fence, 'lock', () => {
      return `${this.#lock} was given to ${owner} with fence ${fence} at ${index}, after fence ${this.#fence}`
    })
    this.#fence = fence
    this.#owner = owner
    this.#ownerUnknown = false
  }

  #goes(owner: string, index: number, what: string): void {
    const at = this.#queue.indexOf(owner)
    if (at < 0 && this.#gap) return
    check(at >= 0, 'lock', () => `${this.#lock}: ${owner} ${what} at ${index} without a place`)
    this.#queue.splice(at, 1)
  }
}
