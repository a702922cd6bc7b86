// What a watch is told, given to those who ask for it one after the other: the iterator behind every
// `for await (const event of …watch(…))`. A slow reader holds up nobody else.
import { CoppiceError, whenAborted, type AbortSignalLike, type Change, type Index } from '@coppice/protocol'
import type { ClerkLike, WatchFilter, WatchHandle } from './api.js'

/**
 * What is given next: a change, or that all below `next` was told.
 * @internal
 */
export interface Told {
  readonly change: Change | undefined
  /** Where another watch goes on behind this. */
  readonly next: Index
}

/**
 * Of one watch.
 * @internal
 */
export interface ToldOptions {
  readonly signal?: AbortSignalLike | undefined
  /** Until it has begun at some replica; from then on it goes on for as long as it takes. */
  readonly timeoutMs: number
  /** Keeps the process alive while somebody waits for what is told next. */
  readonly hold?: (() => () => void) | undefined
}

/** Changes that were told and not taken. */
interface Batch {
  readonly changes: readonly Change[]
  readonly next: Index
  at: number
}
interface Waiter {
  /** undefined: the watch is over. */
  readonly resolve: (told: Told | undefined) => void
  readonly reject: (error: unknown) => void
}

const ENDED = { code: 'ABORTED', outcome: 'not-applied', retryable: false } as const

/**
 * Begins to watch when it is made.
 * @internal
 */
export class ToldChanges<Event> {
  readonly #eventOf: (told: Told) => Event
  readonly #hold: ToldOptions['hold']
  readonly #waiters: Waiter[] = []
  #batches: Batch[] = []
  /** Told behind everything in `#batches`. */
  #synced: Index | undefined = undefined
  #error: CoppiceError | undefined = undefined
  #over = false
  /** `eventOf` has refused something: nothing is given behind it. */
  #unfit = false
  #begun = false
  /** Why it ended before it had begun. */
  #failure: CoppiceError | undefined = undefined
  #ready: Promise<void> | undefined = undefined
  #settleReady: () => void = () => undefined
  #handle: WatchHandle | undefined = undefined
  #release: (() => void) | undefined = undefined
  #end: () => void = () => undefined

  /** `eventOf` runs in the async context of whoever asks; what it throws ends the watch. */
  constructor(
    clerk: ClerkLike,
    filter: WatchFilter,
    eventOf: (told: Told) => Event,
    { signal, timeoutMs, hold }: ToldOptions,
  ) {
    this.#eventOf = eventOf
    this.#hold = hold
    const onAbort = (): void => {
      const epoch = clerk.configuration?.epoch
      const details = { code: 'ABORTED', outcome: 'not-applied', attempts: 0, epoch, cause: signal?.reason } as const
      this.#finish(new CoppiceError('watch: aborted', details))
    }
    const cancel = clerk.clock.after(timeoutMs, () =>
      this.#finish(
        new CoppiceError(`watch: no replica accepted the watch within ${Math.round(timeoutMs)} ms`, {
          code: 'TIMEOUT',
          outcome: 'not-applied',
          retryable: true,
          epoch: clerk.configuration?.epoch,
        }),
      ),
    )
    const stopListening = whenAborted(signal, onAbort)
    this.#end = () => {
      cancel()
      stopListening()
      this.#handle?.close()
    }
    if (signal?.aborted === true) onAbort()
    else this.#begin(clerk, filter, cancel)
  }

  /**
   * Settles when the watch has begun: whatever anybody begins from then on is told. (What this
   * client itself begins is told from the call on.) Rejects with what ended the watch before that.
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
        this.#told(changes, next)
      },
      synced: (next: Index): void => {
        onBegun()
        this.#synced = next
        this.#give()
      },
      end: (error: CoppiceError): void => this.#finish(error),
    }
    try {
      this.#handle = clerk.watch(filter, handler)
    } catch (error) {
      // It is closed, or has too many watches: whoever asks for the first event hears so.
      this.#finish(error as CoppiceError)
    }
  }

  async next(): Promise<IteratorResult<Event, undefined>> {
    const told = await new Promise<Told | undefined>((resolve, reject) => {
      this.#waiters.push({ resolve, reject })
      this.#give()
    })
    if (told === undefined || this.#unfit) return { done: true, value: undefined }
    try {
      return { done: false, value: this.#eventOf(told) }
    } catch (error) {
      this.#unfit = true
      this.#finish(undefined)
      throw error
    }
  }

  return(): Promise<IteratorResult<Event, undefined>> {
    this.#finish(undefined)
    return Promise.resolve({ done: true, value: undefined })
  }

  #told(changes: readonly Change[], next: Index): void {
    // What was synced is overtaken: it comes again.
    this.#synced = undefined
    this.#batches.push({ changes, next, at: 0 })
    this.#give()
  }

  /** It is over: nothing told before is given any more, the next who asks gets the error. */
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
      const told = this.#take()
      if (told === undefined) break
      this.#waiters.shift()
      waiter.resolve(told)
    }
    const waits = this.#waiters.length > 0
    if (waits) this.#release ??= this.#hold?.()
    else {
      this.#release?.()
      this.#release = undefined
    }
  }

  /** The next of what was told; undefined: nothing was. */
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
