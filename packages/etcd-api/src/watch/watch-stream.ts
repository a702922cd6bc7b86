// One Watch stream with all its watchers. A single loop writes every response, which gives two guarantees. A progress
// notification for revision R is sent after all events up to R, and it is sent before any event with a revision above
// R.
import { whenAborted, CompactedError, type Index } from '@coppice/protocol'
import { clearInterval, monotonicMs, setInterval, userOfToken, type Timer } from '@coppice/runtime'
import { afterInput } from '@coppice/runtime/internal/helpers'
import {
  compareKeys,
  spanOf,
  WatchMemoryFull,
  type EventBatch,
  type KeyRange,
  type Revision,
  type Subscription,
} from '@coppice/vkv/etcd'
import { Code, NO_WATCH_MEMORY, toEtcdError } from '../errors.ts'
import { FILTER_NO_DELETE, FILTER_NO_PUT, type WatchRequest } from '../schema/kv.ts'
import type { Decoded } from '../schema/message.ts'
import { auditRefusal } from '../services/admission.ts'
import type { Call, Write } from '../services/method.ts'
import type { Status, Store, WatchStart } from '../store/store.ts'
import { Responses } from './responses.ts'

type Request = Decoded<typeof WatchRequest>
type CreateRequest = NonNullable<Request['createRequest']>

/** The watch ID of a response that concerns the whole stream. */
const NO_WATCH = -1n
const REJECTED = { watchId: NO_WATCH, created: true, canceled: true }
const DENIED = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied'
/** The responses of several watchers are written together, up to about this size. */
const WRITE_BYTES = 64 * 1024
/** The interval, in ms, between the progress notifications that `progress_notify` requests. */
const PROGRESS_INTERVAL_MS = 5_000
/** A stream reads ahead up to this many requests, or bytes of their keys. They share a round trip and a write. */
const MAX_PENDING_REQUESTS = 256
const MAX_PENDING_BYTES = 64 * 1024
/** etcd's clients resume their watches one after another. A stream counts as new for this long after its first, in ms. */
const NEW_STREAM_MS = 1_000

interface Watcher {
  readonly id: bigint
  readonly subscription: Subscription
  /** The state of the store when the watch was created. */
  readonly created: WatchStart
  readonly startRevision: Revision
  readonly fragment: boolean
  readonly progressNotify: boolean
  /** Whether events were sent since the last periodic progress notification was due. */
  sentEvents: boolean
  /** The highest revision that the watcher has been told. A periodic progress notification must not go below it. */
  revision: Revision
}

export class WatchStream {
  readonly #call: Call
  readonly #store: Store
  readonly #write: Write
  readonly #responses: Responses
  readonly #watchers = new Map<bigint, Watcher>()
  /** The watchers that may have events, in the order in which they are served. */
  readonly #ready = new Set<Watcher>()
  /** The requests that wait for the loop, and the size of their keys. */
  readonly #pending: Request[] = []
  #pendingBytes = 0
  /** Resumes the reader of requests. */
  #onTaken: (() => void) | undefined
  #nextId = 0n
  #firstWatchAt: number | undefined
  /** Counts the calls of `#wake`. */
  #wakes = 0
  #isWakeDue = false
  #timer: Timer | undefined
  #isProgressDue = false
  #failure: { readonly error: unknown } | undefined
  #resume: (() => void) | undefined

  constructor(call: Call, store: Store, write: Write) {
    this.#call = call
    this.#store = store
    this.#write = write
    this.#responses = new Responses(call.protocol, (revision) => call.gateway.header(store, revision), write)
  }

  /**
   * Serves the stream until the caller disconnects or an error occurs. The stream stays open after the client has
   * finished sending requests.
   */
  async run(requests: AsyncIterable<Request>): Promise<never> {
    const { signal } = this.#call
    signal.throwIfAborted()
    whenAborted(signal, () => this.#fail(signal.reason))
    this.#readRequests(requests).catch((error: unknown) => this.#fail(error))
    try {
      for (;;) {
        if (this.#failure !== undefined) throw this.#failure.error
        if (this.#pending.length > 0) await this.#handlePending()
        if (this.#isProgressDue) await this.#notifyIdleWatchers()
        if (this.#ready.size > 0) await this.#deliver(this.#ready, Infinity)
        else if (this.#pending.length === 0 && !this.#isProgressDue) await this.#untilWoken()
      }
    } finally {
      clearInterval(this.#timer)
      for (const watcher of this.#watchers.values()) this.#remove(watcher)
    }
  }

  #wake(watcher: Watcher): void {
    this.#wakes++
    this.#ready.add(watcher)
    if (this.#isWakeDue) return
    this.#isWakeDue = true
    afterInput(() => {
      this.#isWakeDue = false
      this.#resume?.()
    })
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    this.#resume?.()
  }

  async #readRequests(requests: AsyncIterable<Request>): Promise<void> {
    for await (const request of requests) {
      const createRequest = request.createRequest && { ...request.createRequest, ...rangeOf(request.createRequest) }
      if (createRequest !== undefined)
        this.#pendingBytes += createRequest.key.length + createRequest.rangeEnd.length + createRequest.filters.length
      const count = this.#pending.push({ ...request, createRequest })
      const isFull = count >= MAX_PENDING_REQUESTS || this.#pendingBytes >= MAX_PENDING_BYTES
      this.#resume?.()
      // A progress request ends its batch, so that a later watch does not begin below the reported revision.
      if (isFull || request.progressRequest !== undefined)
        await new Promise<void>((resolve) => (this.#onTaken = resolve))
    }
  }

  #untilWoken(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure.error
    return new Promise((resolve) => (this.#resume = resolve))
  }

  /** Makes the reads of all pending requests together, and then answers the requests in order. */
  async #handlePending(): Promise<void> {
    const requests = this.#pending.splice(0)
    this.#pendingBytes = 0
    this.#onTaken?.()
    const starts = await Promise.allSettled(
      requests.map(async ({ createRequest }) => createRequest && this.#startOf(createRequest)),
    )
    let read: Promise<Status> | undefined
    const status = (): Promise<Status> => (read ??= this.#store.status())
    try {
      for (const [i, { createRequest, cancelRequest, progressRequest }] of requests.entries()) {
        if (this.#failure !== undefined) return
        if (createRequest !== undefined) {
          const cancelReason = await this.#create(createRequest, starts[i] as PromiseSettledResult<WatchStart>, status)
          if (cancelReason !== undefined)
            this.#responses.queue((await status()).revision, { ...REJECTED, cancelReason })
        } else if (cancelRequest !== undefined) await this.#cancel(cancelRequest.watchId, status)
        else if (progressRequest !== undefined) await this.#reportProgress()
      }
    } finally {
      await this.#responses.flush()
    }
  }

  /** Only a new stream waits for other streams, because the wait holds up its events. */
  #startOf(request: CreateRequest): Promise<WatchStart> {
    const now = monotonicMs()
    this.#firstWatchAt ??= now
    if (request.startRevision <= 0) return this.#store.watchStart(request, true)
    return this.#store.watchFrom(request, request.startRevision, now - this.#firstWatchAt < NEW_STREAM_MS)
  }

  /** Returns the reason if the request is rejected. */
  async #create(
    request: CreateRequest,
    read: PromiseSettledResult<WatchStart>,
    status: () => Promise<Status>,
  ): Promise<string | undefined> {
    const { key, rangeEnd, watchId, startRevision, prevKv, filters, fragment, progressNotify } = request
    const { start, end, single } = spanOf(request)
    if (!single && end.length > 0 && compareKeys(start, end) >= 0) return 'mvcc: watcher range is empty'
    if (watchId !== 0n && this.#watchers.has(watchId)) return 'mvcc: duplicate watch ID provided on the WatchStream'
    if (read.status === 'rejected') {
      const failure = toEtcdError(read.reason)
      // As in etcd, a denial rejects only this watch. Programs with an access token rely on an HTTP status over JSON.
      const needsStatus = this.#call.protocol === 'json' && userOfToken(this.#call.token) === undefined
      if (needsStatus || failure.code !== Code.PERMISSION_DENIED) throw read.reason
      auditRefusal(this.#call, failure)
      return DENIED
    }
    const created = read.value
    const { revision, floor, offset, nextIndex } = created
    while (this.#watchers.has(this.#nextId)) this.#nextId++
    const id = watchId === 0n ? this.#nextId++ : watchId
    // Only a compaction is final. What this replica's history lacks, that of another member may have.
    const compacted =
      startRevision > 0 && startRevision <= floor ? (created.compacted ?? (await status()).compacted) : -Infinity
    const isLost = startRevision > revision + 1 && this.#call.gateway.access.isUndone(startRevision - revision)
    if (startRevision < compacted || isLost) {
      const compactRevision = isLost ? revision : Math.max(floor, compacted)
      this.#responses.queue(revision, { watchId: id, created: true })
      return void this.#responses.queue(0, { watchId: id, canceled: true, compactRevision })
    }
    const isPast = startRevision > 0 && startRevision <= revision
    const from = Math.max(startRevision - offset, isPast ? 1 : nextIndex)
    const [noPut, noDelete] = [filters.includes(FILTER_NO_PUT), filters.includes(FILTER_NO_DELETE)]
    const filter = {
      key,
      rangeEnd,
      prevKv,
      noPut,
      noDelete,
      compactedAt: prevKv && startRevision === compacted ? from : 0,
    }
    let subscription: Subscription
    try {
      subscription = this.#store.events.subscribe(filter, Math.min(from, nextIndex), () => this.#wake(watcher))
    } catch (error) {
      // The other watches of the stream go on.
      if (error instanceof WatchMemoryFull) return NO_WATCH_MEMORY.message
      throw error
    }
    subscription.skipTo(from)
    const watcher: Watcher = {
      id,
      subscription,
      created,
      startRevision,
      fragment,
      progressNotify,
      sentEvents: false,
      revision,
    }
    this.#watchers.set(id, watcher)
    this.#call.gateway.access.countWatchers(1)
    this.#ready.add(watcher)
    if (progressNotify) this.#startTimer()
    this.#responses.queue(revision, { watchId: id, created: true })
    return undefined
  }

  async #cancel(watchId: bigint, status: () => Promise<Status>): Promise<void> {
    const watcher = this.#watchers.get(watchId)
    if (watcher === undefined) return
    this.#remove(watcher)
    this.#responses.queue((await status()).revision, { watchId, canceled: true })
  }

  #cancelCompacted(watcher: Watcher, compactRevision: Revision): Promise<void> {
    this.#remove(watcher)
    this.#responses.queue(0, { watchId: watcher.id, canceled: true, compactRevision })
    return this.#responses.flush()
  }

  /** Cancels a watcher whose user has lost the permission. Any other error, such as an invalid token, ends the stream. */
  async #cancelDenied(watcher: Watcher, error: unknown): Promise<void> {
    const failure = toEtcdError(error)
    if (failure.code !== Code.PERMISSION_DENIED) throw error
    const { revision } = await this.#store.status()
    auditRefusal(this.#call, failure)
    this.#remove(watcher)
    this.#responses.queue(revision, { watchId: watcher.id, canceled: true, cancelReason: DENIED })
    await this.#responses.flush()
  }

  #remove(watcher: Watcher): void {
    watcher.subscription.close()
    this.#watchers.delete(watcher.id)
    this.#call.gateway.access.countWatchers(-1)
    this.#ready.delete(watcher)
  }

  /** Makes one write with the next events below index `to`. It removes the watchers that have no more from `ready`. */
  #deliver(ready: Set<Watcher>, to: Index): Promise<void> | undefined {
    const responses: Uint8Array[] = []
    let bytes = 0
    for (const watcher of ready) {
      let batch: EventBatch | undefined
      try {
        batch = watcher.subscription.peek(to, Math.min(to, watcher.created.nextIndex))
      } catch (error) {
        if (bytes > 0) break
        ready.delete(watcher)
        return error instanceof CompactedError
          ? this.#cancelCompacted(watcher, error.floor)
          : this.#cancelDenied(watcher, error)
      }
      if (batch?.isLarge === true) {
        if (bytes > 0) break
        return this.#sendLarge(ready, watcher, batch)
      }
      ready.delete(watcher)
      if (batch === undefined) continue
      responses.push(this.#responses.encode(batch, watcher.id, revisionOf(watcher, batch)))
      if (take(watcher, batch) || to !== Infinity) ready.add(watcher)
      if ((bytes += responses.at(-1)!.length) >= WRITE_BYTES) break
    }
    return bytes === 0
      ? undefined
      : this.#write(responses.length === 1 ? responses[0]! : Buffer.concat(responses), true)
  }

  async #sendLarge(ready: Set<Watcher>, watcher: Watcher, batch: EventBatch): Promise<void> {
    const { gateway, signal } = this.#call
    const entry = batch.entries[0]!
    const fields = { header: gateway.header(this.#store, revisionOf(watcher, batch)), watchId: watcher.id }
    const parts = watcher.subscription.partsOf(entry, signal)
    await this.#responses[watcher.fragment ? 'streamFragments' : 'stream'](fields, parts, entry.bytes)
    take(watcher, batch)
    ready.delete(watcher)
    ready.add(watcher)
  }

  /** Sends all events of the watchers below index `nextIndex`, and no later ones. */
  async #synchronize(watchers: readonly Watcher[], nextIndex: Index): Promise<void> {
    const lags = (each: Watcher): boolean => each.subscription.next < nextIndex && this.#watchers.get(each.id) === each
    for (let lagging = watchers.filter(lags); lagging.length > 0;) {
      const wakes = this.#wakes
      for (const ready = new Set(lagging); ready.size > 0;) await this.#deliver(ready, nextIndex)
      lagging = lagging.filter(lags)
      if (lagging.length > 0 && wakes === this.#wakes) await this.#untilWoken()
    }
    for (const watcher of watchers) if (this.#watchers.get(watcher.id) === watcher) this.#ready.add(watcher)
  }

  async #reportProgress(): Promise<void> {
    await this.#responses.flush()
    const watchers = [...this.#watchers.values()]
    const { revision, nextIndex } = await this.#store.status()
    // A standby that is cut off may be behind the events that the members have supplied.
    if (watchers.some((watcher) => watcher.revision > revision)) return
    await this.#synchronize(watchers, nextIndex)
    for (const watcher of watchers) watcher.revision = revision
    if (watchers.every((watcher) => hasBegun(watcher, revision))) this.#responses.queue(revision, { watchId: NO_WATCH })
  }

  #startTimer(): void {
    this.#timer ??= setInterval(() => {
      this.#isProgressDue = true
      this.#resume?.()
    }, PROGRESS_INTERVAL_MS).unref()
  }

  async #notifyIdleWatchers(): Promise<void> {
    this.#isProgressDue = false
    const all = [...this.#watchers.values()]
    // Waiting for a watcher that is catching up would hold back the others.
    const idle = all.filter((each) => each.progressNotify && !each.sentEvents && each.subscription.isCurrent)
    for (const watcher of all) watcher.sentEvents = false
    if (idle.length === 0) return
    const { revision, nextIndex } = await this.#store.recentStatus()
    await this.#synchronize(idle, nextIndex)
    for (const watcher of idle)
      if (this.#watchers.get(watcher.id) === watcher && hasBegun(watcher, revision) && revision >= watcher.revision)
        this.#responses.queue(revision, { watchId: watcher.id })
    await this.#responses.flush()
  }
}

/** Copies the keys, because a view would keep its whole message in memory. */
function rangeOf({ key, rangeEnd }: CreateRequest): KeyRange {
  return { key: key.length === 0 ? Uint8Array.of(0) : Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) }
}

/**
 * Whether progress at this revision may be reported to the watcher. A client that reconnects resumes just after the
 * last reported revision. Reporting too early a revision would therefore make the client resume before the start
 * revision that it asked for.
 */
function hasBegun({ startRevision }: Watcher, revision: Revision): boolean {
  return startRevision <= revision + 1
}

/**
 * Returns the revision for the header of these events. For events from before the watch, etcd reports the store's
 * revision. Some clients resume after the header's revision, so that is done only once all events up to it are sent.
 */
function revisionOf({ created }: Watcher, { entries, next }: EventBatch): Revision {
  return Math.max(entries.at(-1)!.revision, Math.min(created.revision, next - 1 + created.offset))
}

/** Moves a watcher past a batch that it has been sent. Returns whether it may have more. */
function take(watcher: Watcher, batch: EventBatch): boolean {
  watcher.sentEvents = true
  watcher.revision = Math.max(watcher.revision, batch.entries.at(-1)!.revision)
  return watcher.subscription.take(batch)
}
