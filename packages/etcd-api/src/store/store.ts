// One caller's access to the group's state machine. Requests go through a clerk that carries the caller's token, so the
// replicas apply the same access rules as for a native client.
import { directOf, type ClerkLike, type DirectCalls } from '@coppice/clerk/core'
import { CoppiceError, backoffMs, within, type Index } from '@coppice/protocol'
import { monotonicMs, sleep } from '@coppice/runtime'
import { decodeEtcdReply, encodeEtcdRequest, EtcdStatus, OP_ETCD_ENABLE, QUERY_ETCD_STATUS } from '@coppice/vkv/etcd'
import { watchMemory } from '@coppice/runtime/internal/helpers'
import { EventHub, FeedMemory, QUERY_ETCD_EVENTS, readEventsPage, type KeyRange } from '@coppice/vkv/etcd'
import {
  OP_ETCD_KEEP_ALIVE,
  OP_ETCD_TXN,
  readStoreStatus,
  type EtcdReply,
  type EtcdRequest,
  type Revision,
} from '@coppice/vkv/etcd'
import {
  CANCELED,
  Code,
  CompactedRevision,
  EtcdError,
  keyNotFound,
  permissionDenied,
  timedOut,
  TOO_MANY_LEASES,
} from '../errors.ts'
import type { LocalReads } from './local-reads.ts'
import { scansValues } from './scans-values.ts'
import { SharedReads } from './shared-reads.ts'

/**
 * The first delay, in ms, before retrying a write that was blocked by the leases of client caches. The delay doubles
 * with each retry, up to MAX_BLOCKED_PAUSE_MS.
 */
const FIRST_BLOCKED_PAUSE_MS = 2
const MAX_BLOCKED_PAUSE_MS = 50

/** Writes are unordered, because many callers share one clerk, and a write that waits must not delay the others. */
export const UNORDERED = { ordered: false }
const STATUS = { kind: QUERY_ETCD_STATUS, asWriter: false } as const
const RENEWAL = { renewal: true }
const SCAN = { ...UNORDERED, scans: true, timeoutMs: 600_000 }
/** The interval at which a waiting scan checks its caller and the group, in ms. */
const SCAN_CHECK_MS = 1_000

export interface QueryReply extends EtcdReply {
  /**
   * The reply reflects every change below this log index, so a native watch that starts at this index misses no change.
   */
  readonly nextIndex: Index
}

export type Status = ReturnType<typeof readStoreStatus> & { readonly revision: Revision; readonly nextIndex: Index }

/** The state of the store when a watch begins. */
export interface WatchStart {
  readonly revision: Revision
  readonly nextIndex: Index
  /** The first revision from which this replica can serve a watch. */
  readonly floor: Revision
  /** The difference between a revision and its log index. */
  readonly offset: number
  /** The newest compaction, if it is known without another read. */
  readonly compacted?: Revision
}

/** The caller of a request. Once it has gone, the request is neither sent nor repeated. */
export interface Cancelable {
  readonly isCanceled: boolean
}

/** Thrown by a write before the group has enabled its etcd state. Nothing was written. */
export class NotEnabled extends Error {}

/** The age up to which `recentStatus` reuses a status, in ms. */
const RECENT_MS = 1_000

/** The source of a store's reads and watches. */
export interface Reader extends Pick<ClerkLike, 'clock' | 'readAnswer' | 'watch'> {
  /** Present if `readAnswer` may lack a write that another endpoint has acknowledged. This does not. */
  readLatest?: Reader['readAnswer']
}

const feedMemory = new FeedMemory()

export class Store {
  readonly clerk: ClerkLike
  readonly direct: DirectCalls
  /** Set for a caller of this process's replica. */
  local: LocalReads | undefined
  readonly events: EventHub
  /** Whether the group is known to have enabled its etcd state. A group never disables that state again. */
  enabled = false
  /** Whether the group has answered a request of this caller, which shows that its token was valid. */
  isServed = false
  /** The running attempts to prepare, for reads (false) and for writes (true). */
  readonly #preparing = new Map<boolean, Promise<void>>()
  readonly #resumes: SharedReads<WatchStart | undefined>
  readonly #reader: Reader
  #stale: Store | undefined
  #recent: { readonly at: number; readonly status: Promise<Status> } | undefined

  constructor(clerk: ClerkLike, reader: Reader = clerk) {
    this.clerk = clerk
    this.#reader = reader
    this.direct = directOf(clerk)
    this.events = new EventHub(reader, feedMemory, watchMemory)
    this.#resumes = new SharedReads(clerk.clock)
  }

  /** The same caller's access through the copy of this process's standby. It only reads and watches. */
  through(copy: { readerOf(clerk: ClerkLike): Reader }): Store {
    return (this.#stale ??= new Store(this.clerk, copy.readerOf(this.clerk)))
  }

  /** Whether this store is the result of `through`. */
  get isStale(): boolean {
    return this.#reader !== this.clerk
  }

  /** Prepares the group for etcd requests. Only writes enable its etcd state (the extra metadata that the etcd API needs). */
  prepare(forWrites: boolean): Promise<void> {
    const running =
      this.#preparing.get(forWrites) ?? this.#prepare(forWrites).finally(() => this.#preparing.delete(forWrites))
    this.#preparing.set(forWrites, running)
    return running
  }

  async #prepare(forWrites: boolean): Promise<void> {
    const committed = this.#readCommitted(STATUS)
    const enabled =
      (committed !== undefined && readStoreStatus(committed.body).enabled) || (await this.status()).enabled
    this.isServed = true
    this.enabled ||= enabled
    if (this.enabled || !forWrites) return
    // This query fails for a caller with read-only access, who must not enable the etcd state.
    await this.read({ kind: QUERY_ETCD_STATUS, asWriter: true }).catch((error: unknown) => {
      throw error instanceof CoppiceError && error.code === 'UNAUTHORIZED' ? permissionDenied(error.message) : error
    })
    await this.#submit({ kind: OP_ETCD_ENABLE })
    this.enabled = true
  }

  async status(): Promise<Status> {
    const { body, revision, nextIndex } = await this.read(STATUS)
    return { ...readStoreStatus(body), revision, nextIndex }
  }

  /** Returns a status that may be slightly old, so that the periodic notifications of all streams share their reads. */
  recentStatus(): Promise<Status> {
    const at = monotonicMs()
    if (this.#recent === undefined || at - this.#recent.at > RECENT_MS) this.#recent = { at, status: this.status() }
    return this.#recent.status
  }

  /** Throws if the caller may not watch the range. A watch that starts now needs the `latest` revision of the group. */
  async watchStart(range: KeyRange, latest = false): Promise<WatchStart> {
    return watchStartOf(await this.#read(noEventsOf(range), latest))
  }

  /**
   * Like `watchStart`, for a watch with a start revision. That revision alone decides its events, so it need not wait for
   * the other members if this replica has committed everything before it. A watch that `mayWait` waits for others of the
   * same range. They then subscribe in one turn, and so share their feeds too.
   */
  async watchFrom(range: KeyRange, startRevision: Revision, mayWait: boolean): Promise<WatchStart> {
    const key = mayWait && `${range.key.length} ${Buffer.concat([range.key, range.rangeEnd]).toString('latin1')}`
    const shared = (source: string, read: () => Promise<WatchStart | undefined>) =>
      key === false ? read() : this.#resumes.read(`${source} ${key}`, read)
    const start = this.local && (await shared('local', async () => this.#committedWatchStart(range)))
    if (start !== undefined && startRevision <= start.revision + 1) return start
    return (await shared('group', () => this.watchStart(range)))!
  }

  #committedWatchStart(range: KeyRange): WatchStart | undefined {
    const events = this.#readCommitted(noEventsOf(range))
    const status = events && this.#readCommitted(STATUS)
    return status && { ...watchStartOf(events), compacted: readStoreStatus(status.body).compacted }
  }

  /**
   * Asks this process's replica alone. The replica must have entered the newest epoch that the clerk knows, because its
   * state then includes every restore and rollback. A client that has seen their lost writes must be told to list again.
   */
  #readCommitted(request: EtcdRequest): QueryReply | undefined {
    const epoch = this.clerk.configuration?.epoch ?? 0
    const answer = epoch > 0 ? this.local?.readCommitted(encodeEtcdRequest(request), epoch) : undefined
    const reply = answer && { ...decodeEtcdReply(answer.bytes), nextIndex: answer.minIndex }
    return reply?.status === EtcdStatus.OK ? reply : undefined
  }

  /** A query, which is linearizable unless the store `isStale`. Throws unless the status is OK or `tolerated`. */
  read(request: EtcdRequest, tolerated?: number, caller?: Cancelable): Promise<QueryReply> {
    return this.#read(request, false, tolerated, caller)
  }

  async #read(request: EtcdRequest, latest: boolean, tolerated?: number, caller?: Cancelable): Promise<QueryReply> {
    const [query, reader] = [encodeEtcdRequest(request), this.#reader]
    for (;;) {
      if (caller?.isCanceled === true) throw CANCELED
      const { bytes, minIndex } = await (latest && reader.readLatest
        ? reader.readLatest(query)
        : reader.readAnswer(query))
      const { status, revision, body } = decodeEtcdReply(bytes)
      const reply = { status, revision, body, nextIndex: minIndex }
      if (status !== EtcdStatus.INDEXING) return checked(reply, tolerated)
      if (body.at < body.end) await sleep(body.u8())
    }
  }

  /** Like `read`, for a reply that may be large. This process's replica hands it over without a copy. */
  async readList(request: EtcdRequest, caller?: Cancelable): Promise<QueryReply> {
    if (caller?.isCanceled === true) throw CANCELED
    const answer = await this.local?.readWaiting(encodeEtcdRequest(request))
    if (answer === undefined || answer.bytes[0] === EtcdStatus.INDEXING) return this.read(request, undefined, caller)
    const { status, revision, body } = decodeEtcdReply(answer.bytes)
    return checked({ status, revision, body, nextIndex: answer.minIndex })
  }

  /** An operation that is applied exactly once. Throws unless the status is OK or `tolerated`. */
  async write(request: EtcdRequest, tolerated?: number, caller?: Cancelable): Promise<EtcdReply> {
    if (!this.enabled) throw new NotEnabled()
    return this.#submit(request, tolerated, caller)
  }

  async #submit(request: EtcdRequest, tolerated?: number, caller?: Cancelable): Promise<EtcdReply> {
    const operation = encodeEtcdRequest(request)
    const options = request.kind === OP_ETCD_KEEP_ALIVE ? RENEWAL : UNORDERED
    const isScan = request.kind === OP_ETCD_TXN && scansValues(request.txn)
    const submit = (): Promise<Uint8Array> =>
      isScan ? this.#submitScan(operation, caller) : this.clerk.submit(operation, options)
    let deadline: number | undefined
    for (let attempt = 0; ; attempt++) {
      if (caller?.isCanceled === true) throw CANCELED
      const bytes = await submit().catch((error: unknown) => {
        if (!needsNewSession(error)) throw error
        return submit()
      })
      const reply = decodeEtcdReply(bytes)
      if (reply.status !== EtcdStatus.BLOCKED) return checked(reply, tolerated)
      deadline ??= monotonicMs() + this.clerk.timeoutMs
      if (monotonicMs() > deadline) throw timedOut('client caches still hold leases on a key, so nothing was written')
      await sleep(backoffMs(attempt, FIRST_BLOCKED_PAUSE_MS, MAX_BLOCKED_PAUSE_MS))
    }
  }

  /**
   * A scan that timed out while the primary loads its values would fail at each retry too. It therefore continues while
   * its caller waits and the group answers.
   */
  async #submitScan(operation: Uint8Array, caller: Cancelable | undefined): Promise<Uint8Array> {
    const abandon = new AbortController()
    const replied = this.clerk.submit(operation, { ...SCAN, signal: abandon.signal })
    try {
      for (;;) {
        const reply = await within(this.clerk.clock, SCAN_CHECK_MS, replied)
        if (reply !== undefined) return reply
        if (caller?.isCanceled === true) throw CANCELED
        // The write may have been applied, which the error of a read would deny.
        const answered = this.recentStatus().catch((error: Error) => Promise.reject(timedOut(error.message)))
        await Promise.race([replied, answered])
      }
    } catch (error) {
      abandon.abort()
      throw error
    }
  }
}

/** A query for no events, which checks the caller's permission for the range. */
function noEventsOf({ key, rangeEnd }: KeyRange): EtcdRequest {
  const events = { key, rangeEnd, from: 0, skip: 0, to: 0, prevKv: false, noPut: false, noDelete: false }
  return { kind: QUERY_ETCD_EVENTS, events }
}

function watchStartOf({ body, revision, nextIndex }: QueryReply): WatchStart {
  const { floor, offset } = readEventsPage(body)
  return { revision, nextIndex, floor, offset }
}

/**
 * Whether a write had no effect, and can be repeated in the clerk's next session. A user who is deleted and added again
 * has the same certificate, and thus the same clerk, but does not own that clerk's session.
 */
export function needsNewSession(error: unknown): boolean {
  return error instanceof CoppiceError && error.code === 'SESSION_EXPIRED' && error.outcome === 'not-applied'
}

export function checked<Reply extends EtcdReply>(reply: Reply, tolerated?: number): Reply {
  if (reply.status === EtcdStatus.OK || reply.status === tolerated) return reply
  throw errorOf(reply)
}

function errorOf({ status, body }: EtcdReply): EtcdError {
  switch (status) {
    case EtcdStatus.KEY_NOT_FOUND:
      return keyNotFound()
    case EtcdStatus.LEASE_NOT_FOUND:
      return new EtcdError(Code.NOT_FOUND, 'etcdserver: requested lease not found')
    case EtcdStatus.LEASE_DENIED:
      return permissionDenied('the caller lacks the permission for the keys of a lease')
    case EtcdStatus.LEASE_EXISTS:
      return new EtcdError(Code.FAILED_PRECONDITION, 'etcdserver: lease already exists')
    case EtcdStatus.TOO_MANY_LEASES:
      return TOO_MANY_LEASES
    case EtcdStatus.COMPACTED:
      return new CompactedRevision(body.at < body.end ? body.u53() : 0)
    case EtcdStatus.FUTURE_REVISION:
      return new EtcdError(Code.OUT_OF_RANGE, 'etcdserver: mvcc: required revision is a future revision')
    case EtcdStatus.MERGEABLE:
      return new EtcdError(
        Code.FAILED_PRECONDITION,
        'the key holds a mergeable value: delete the key before you put an ordinary value',
      )
    case EtcdStatus.REPLY_TOO_LARGE:
      return new EtcdError(
        Code.RESOURCE_EXHAUSTED,
        'the response would be too large, so nothing was written: read the keys in a separate request',
      )
    case EtcdStatus.NOT_EMPTY:
      return new EtcdError(Code.FAILED_PRECONDITION, 'the group already has keys: import into an empty group')
    default:
      return new EtcdError(Code.INTERNAL, `the state machine replied with the unknown status ${status}`)
  }
}
