// Buffers the changes of a watch and hands them out one at a time. This is the iterator that implements every `for
// await (const event of …watch(…))`. A slow reader does not delay the readers of other watches.
import {
  CoppiceError,
  whenAborted,
  type AbortSignalLike,
  type Change,
  type Clock,
  type Index,
  type Millis,
} from '@coppice/protocol'
import type { ClerkLike, WatchFilter, WatchHandle } from './api.ts'
import { callName } from './calls/observed.ts'
import { drainOf, endOfLateLoop, Loop } from './drain.ts'

/** The next item of a watch: a change, or a notification that all changes below `next` have been delivered. */
export interface Told {
  readonly change: Change | undefined
  /** The index from which another watch can resume after this item. */
  readonly next: Index
}

/** Options of one watch. */
export interface ToldOptions {
  /** The key or topic that a timeout names. */
  readonly key?: string
  readonly signal?: AbortSignalLike | undefined
  /** The time for a replica to accept the watch, in ms. After that the watch has no timeout. */
  readonly timeoutMs: number
  /** Whether the watch fails if it cannot start, because no member can serve it. Default: the clerk's setting. */
  readonly failFast?: boolean | undefined
  /** True for a watch that is not the application's own, and so lasts until the connection is closed. */
  readonly outlastsDrain?: boolean | undefined
  /** Keeps the process alive while a reader waits for the next item. */
  readonly hold?: (() => () => void) | undefined
}

/** Changes that were received and not yet read. */
interface Batch {
  readonly changes: readonly Change[]
  readonly next: Index
  at: number
}
interface Waiter {
  /** Called with undefined when the watch has ended. */
  readonly resolve: (batch: Told | undefined) => void
  readonly reject: (error: unknown) => void
}

/** A reader with a backlog gets changes for this many ms in one event loop turn. It would otherwise delay renewals. */
const TURN_MS = 10

const ENDED = { code: 'ABORTED', outcome: 'not-applied', retryable: false } as const

/** Starts watching as soon as it is constructed. */
export class ToldChanges<Event> {
  readonly loop: Loop
  readonly #eventOf: (batch: Told) => Event
  readonly #hold: ToldOptions['hold']
  readonly #clock: Clock
  /** The end of the reader's share of this turn. Undefined while it waits for the next turn. */
  #turnUntil: Millis | undefined = 0
  readonly #waiters: Waiter[] = []
  #batches: Batch[] = []
  /** A progress notification, to be delivered after everything in `#batches`. */
  #synced: Index | undefined = undefined
  #error: CoppiceError | undefined = undefined
  #over = false
  /** True once `eventOf` has thrown. No more events are delivered after that. */
  #unfit = false
  #begun = false
  /** The error that ended the watch before it started. */
  #failure: CoppiceError | undefined = undefined
  #ready: Promise<void> | undefined = undefined
  #settleReady: () => void = () => undefined
  #handle: WatchHandle | undefined = undefined
  #release: (() => void) | undefined = undefined
  #end: () => void = () => undefined

  /** `eventOf` runs in the async context of the reader. If it throws, the watch ends. */
  constructor(
    clerk: ClerkLike,
    filter: WatchFilter,
    eventOf: (batch: Told) => Event,
    { signal, timeoutMs, failFast = clerk.failFast, outlastsDrain, hold, key }: ToldOptions,
  ) {
    this.loop = new Loop(clerk)
    this.#eventOf = eventOf
    this.#hold = hold
    this.#clock = clerk.clock
    const onAbort = (): void => {
      const epoch = clerk.configuration?.epoch
      const details = { code: 'ABORTED', outcome: 'not-applied', attempts: 0, epoch, cause: signal?.reason } as const
      this.#finish(new CoppiceError('watch: aborted', details))
    }
    const cancelTimeout = clerk.clock.after(timeoutMs, () =>
      this.#finish(
        new CoppiceError(
          `${callName('watch', key)}: no replica accepted the watch within ${Math.round(timeoutMs)} ms`,
          {
            code: 'TIMEOUT',
            outcome: 'not-applied',
            retryable: true,
            epoch: clerk.configuration?.epoch,
          },
        ),
      ),
    )
    const kind = filter.stale === true ? 'staleRead' : 'read'
    const cancelFailFast = failFast ? clerk.onUnreachable?.((error) => this.#finish(error), kind) : undefined
    const cancel = (): void => {
      cancelTimeout()
      cancelFailFast?.()
    }
    const drain = outlastsDrain ? undefined : drainOf(clerk)
    const cancelDrain = drain?.hasBegun === false ? drain.onBegin(() => this.#endNormally()) : undefined
    const stopListening = whenAborted(signal, onAbort)
    this.#end = () => {
      cancel()
      cancelDrain?.()
      stopListening()
      this.#handle?.close()
    }
    if (signal?.aborted === true) onAbort()
    else if (drain?.hasBegun !== true) this.#begin(clerk, filter, cancel)
    else {
      cancel()
      const release = hold?.()
      void endOfLateLoop(clerk, 'watch')
        .then(
          () => this.#endNormally(),
          (error: CoppiceError) => this.#finish(error),
        )
        .finally(release)
    }
  }

  /**
   * Resolves when the watch has started. The watch delivers every write that any client begins after this promise
   * resolves. It also delivers every write that this client has made since calling `watch`. Rejects if an error ends
   * the watch before it has started.
   */
  get ready(): Promise<void> {
    this.#ready ??= new Promise((resolve, reject) => {
      const release = this.#begun || this.#over ? undefined : this.#hold?.()
      this.#settleReady = () => {
        release?.()
        if (this.#begun) resolve()
        else reject(this.#failure)
      }
      if (this.#begun || this.#over) this.#settleReady()
    })
    return this.#ready
  }

  #begin(clerk: ClerkLike, filter: WatchFilter, cancel: () => void): void {
    const onBegun = (): void => {
      if (this.#begun) return
      cancel()
      this.#begun = true
      this.#settleReady()
    }
    const handler = {
      changes: (changes: readonly Change[], next: Index): void => {
        onBegun()
        this.#onChanges(changes, next)
      },
      synced: (next: Index): void => {
        onBegun()
        this.#synced = next
        this.#give()
      },
      accepted: onBegun,
      end: (error: CoppiceError): void => this.#finish(error),
    }
    try {
      this.#handle = clerk.watch(filter, handler)
    } catch (error) {
      // The clerk is closed or has too many watches. The first `next` rejects with that error.
      this.#finish(error as CoppiceError)
    }
  }

  async next(): Promise<IteratorResult<Event, undefined>> {
    this.loop.leaveBody()
    const batch = await new Promise<Told | undefined>((resolve, reject) => {
      this.#waiters.push({ resolve, reject })
      this.#give()
    })
    if (batch === undefined || this.#unfit) return { done: true, value: undefined }
    try {
      const value = this.#eventOf(batch)
      this.loop.enterBody()
      return { done: false, value }
    } catch (error) {
      this.#unfit = true
      this.#finish(undefined)
      throw error
    }
  }

  return(): Promise<IteratorResult<Event, undefined>> {
    this.loop.leaveBody()
    this.#finish(undefined)
    return Promise.resolve({ done: true, value: undefined })
  }

  #onChanges(changes: readonly Change[], next: Index): void {
    // Drop any pending progress notification, because the new changes supersede it. Another notification will follow.
    this.#synced = undefined
    if (this.#batches.length === 0 && this.#turnUntil !== undefined) this.#turnUntil = this.#clock.now() + TURN_MS
    this.#batches.push({ changes, next, at: 0 })
    this.#give()
  }

  /** Ends the watch without any error, even for a caller that awaits `ready`. */
  #endNormally(): void {
    if (this.#over) return
    this.#begun = true
    this.#settleReady()
    this.#finish(undefined)
  }

  /** Ends the watch. Buffered changes are dropped, and the next reader gets the error. */
  #finish(error: CoppiceError | undefined): void {
    if (this.#over) return
    this.#over = true
    this.#error = error
    if (!this.#begun) {
      this.#failure = error ?? new CoppiceError('watch: the watch was closed before it started', ENDED)
      this.#settleReady()
    }
    this.#batches = []
    this.#synced = undefined
    this.#end()
    this.#give()
  }

  #give(): void {
    while (this.#waiters.length > 0) {
      const waiter = this.#waiters[0]!
      if (this.#over) {
        this.#waiters.shift()
        const error = this.#error
        this.#error = undefined
        if (error === undefined) waiter.resolve(undefined)
        else waiter.reject(error)
        continue
      }
      const batch = this.#batches.length > 0 && !this.#hasTime() ? undefined : this.#take()
      if (batch === undefined) break
      this.#waiters.shift()
      waiter.resolve(batch)
    }
    const waits = this.#waiters.length > 0
    if (waits) this.#release ??= this.#hold?.()
    else {
      this.#release?.()
      this.#release = undefined
    }
  }

  #hasTime(): boolean {
    if (this.#turnUntil === undefined) return false
    if (this.#clock.now() < this.#turnUntil) return true
    this.#turnUntil = undefined
    this.#clock.endOfTurn(() => {
      this.#turnUntil = this.#clock.now() + TURN_MS
      this.#give()
    })
    return false
  }

  /** Takes the next buffered item, if there is one. */
  #take(): Told | undefined {
    const batch = this.#batches[0]
    if (batch === undefined) {
      const next = this.#synced
      this.#synced = undefined
      return next === undefined ? undefined : { change: undefined, next }
    }
    const change = batch.changes[batch.at++]!
    const following = batch.changes[batch.at]?.index ?? batch.next
    if (batch.at === batch.changes.length) this.#batches.shift()
    this.#handle?.consumed(change.size)
    return { change, next: Math.min(following, change.index + 1) }
  }
}
