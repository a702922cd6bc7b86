// The lists of locks, semaphores and sessions that a replica sends to the page.

/** One page of a list. */
export interface Listing<Entry> {
  readonly entries: readonly Entry[]
  /** The parameter `cursor` for the next page. Absent on the last one. */
  readonly next?: string | undefined
}

/** A lock, a semaphore, or one of its permits. */
export interface LockEntry {
  readonly name: string
  /** The holder's fencing token, or 0. */
  readonly token: number
  readonly state: 'held' | 'passed on' | 'free'
  readonly waiters: number
  /** The process names of the first waiters, in order. */
  readonly waiting?: readonly string[]
  /** The holder's description of itself. */
  readonly says: string
  /** For how long the holder has had the lock. */
  readonly age?: { readonly ms: number; readonly isLowerBound: boolean }
  /** The name's bytes. */
  readonly hex: string
  /** `weight` is in use by `held` permits, of which `holders` has the oldest. */
  readonly semaphore?: {
    readonly limit: number
    readonly weight: number
    readonly held: number
    readonly holders: readonly LockEntry[]
  }
  /** The weight of a permit. */
  readonly weight?: number
}

/** A session or an etcd lease. */
export interface SessionEntry {
  readonly id: number
  readonly name: string
  /** The ID as etcdctl prints it, if the session is an etcd lease. */
  readonly lease?: string | undefined
  readonly ttlMs: number
  readonly keys: number
}

/** A call that waits for a lock or a permit. */
export interface WaiterEntry {
  /** Its position in the queue, which begins at 1. */
  readonly position: number
  /** The name of its process. */
  readonly name: string
}
