// One session that all lock waiters of a client share. The waiters' entries in the lock queues expire with this
// session, so a thousand waiters need only one keep-alive.
import { whenAborted, type AbortSignalLike, type Index } from '@coppice/protocol'
import { type ClerkLike } from '@coppice/clerk/core'
import { encodeRelease } from '../../core/wire/operations/lock-operations.ts'
import { plainAbort } from '../calls/abort.ts'
import { tryToFree } from '../calls/held-resources.ts'
import type { Budget } from '../calls/budget.ts'
import type { Holding } from './held-lock.ts'
import type { KvPorts } from '../ports.ts'
import type { Session } from '../sessions/session.ts'
import { sessionsOf } from '../sessions/sessions.ts'
import { perClerk } from '../calls/per-clerk.ts'

/**
 * The ttl of the session that lock waiters share, in ms. A crashed client is removed from the lock queues after this
 * time.
 */
const TTL_MS = 10_000
/** An idle session is kept for this long, in case the client waits again. */
const LINGER_MS = 5_000

/** Returns this clerk's waiting session. */
export const waitingOf = perClerk((clerk, ports: KvPorts) => new WaitingSession(clerk, ports))

export class WaitingSession {
  readonly #clerk: ClerkLike
  readonly #ports: KvPorts
  #users = 0
  #opening: Promise<Session> | undefined
  /** The calls of `id` that have not returned yet. */
  #resuming = 0
  #session: Session | undefined
  #lapsed = plainAbort()
  #cancelLinger: () => void = () => undefined

  constructor(clerk: ClerkLike, ports: KvPorts) {
    this.#clerk = clerk
    this.#ports = ports
  }

  /** Whether `id` needs no request. */
  get isOpen(): boolean {
    return this.#session?.signal.aborted === false
  }

  /** Whether the session is open, and some call waits under it. */
  get isInUse(): boolean {
    return this.#users > 0 && this.isOpen
  }

  enter(): void {
    this.#users++
    this.#cancelLinger()
  }

  exit(): void {
    if (--this.#users > 0) return
    this.#cancelLinger = this.#clerk.clock.after(LINGER_MS, () => {
      if (this.#users === 0) void this.#end()
    })
  }

  /** Returns the session's id, and opens the session if needed. Callers resume in the order of their calls. */
  async id(budget: Budget, what: string): Promise<Index> {
    if (this.#session?.signal.aborted === true) this.#session = undefined
    const session = this.#session
    if (session !== undefined && this.#resuming === 0) return session.id
    // All waiters share one attempt, and each has its own deadline. A caller that arrives just after the attempt takes
    // the same steps as those that have waited for it, or it would get ahead of them in a lock's queue.
    const opened = session === undefined ? (this.#opening ??= this.#open()) : Promise.resolve(session)
    this.#resuming++
    try {
      return (await budget.within(opened, what)).id
    } finally {
      this.#resuming--
    }
  }

  async #open(): Promise<Session> {
    try {
      const session = await sessionsOf(this.#clerk, this.#ports).open({ ttl: TTL_MS, suspend: false, failFast: false })
      const lapsed = plainAbort(() => void session.signal.aborted)
      whenAborted(session.signal, () => {
        this.#cancelLinger()
        lapsed.abort(session.signal.reason)
      })
      this.#session = session
      this.#lapsed = lapsed
      return session
    } finally {
      this.#opening = undefined
    }
  }

  /**
   * Aborted when the session has ended, and with it the client's entries in the lock queues. This is not a native
   * AbortSignal, because it can have thousands of listeners.
   */
  get lapsed(): AbortSignalLike {
    return this.#lapsed.signal
  }

  /** Records that the store no longer has this session. */
  ended(id: Index): void {
    if (this.#session?.id === id) this.#session = undefined
  }

  /**
   * Cleans up in the background after a failed attempt to acquire a lock. If the store has recorded the attempt, the
   * request releases the lock or removes the waiter from the queue.
   */
  leave(holding: Holding, session: Index): void {
    const release = encodeRelease(holding.lock, holding.owner, 0, session)
    // If this request fails, the place in the queue expires with the session, and a held lock expires with its ttl.
    void tryToFree(this.#clerk, (options) => this.#clerk.submit(release, options))
  }

  async #end(): Promise<void> {
    const session = this.#session
    this.#session = undefined
    await session?.close().catch(() => undefined)
  }
}
