// Submits the keep-alives of all streams at one replica in batches, so that they share a frame to the primary and a log
// record (PROTOCOL 6, rule K1).
import { RenewalBatch, Renewer } from '@coppice/protocol'
import { clearTimeout, monotonicMs, setTimeout, type Timer } from '@coppice/runtime'
import { noteLease, noteWait } from '@coppice/runtime/internal/helpers'
import { EtcdStatus, OP_ETCD_KEEP_ALIVE, type Revision } from '@coppice/vkv/etcd'
import type { Call } from '../services/method.ts'
import type { Store } from './store.ts'

/**
 * Each gateway makes its own batches, so they are longer than the primary's batches of native renewals. Three gateways then
 * cause 12 log records a second. With three keep-alives per TTL, one waits for less than 3 % of the TTL.
 */
const INTERVAL_MS = 250
const PERIOD_PART = 1 / 12
/**
 * The first keep-alive of a stream may wait this long for a batch that has begun. Otherwise each client of a fleet that
 * reconnects would end a batch.
 */
const FIRST_WAIT_MS = 20
/**
 * A keep-alive never waits once this part of the TTL has passed. The waits of a caller that renews over several streams in
 * turn add up, and would otherwise take its leases to the brink of expiry.
 */
const USABLE_TTL_PART = 2 / 3

export interface Renewal {
  readonly revision: Revision
  /** 0 if the lease does not exist. */
  readonly ttlMs: number
}

export class KeepAlives {
  readonly #batch = new RenewalBatch<{ readonly renewer: Renewer<bigint>; readonly resume: () => void }>(INTERVAL_MS)
  /** The renewer of the stream that has last ended on each connection. */
  readonly #ended = new WeakMap<object, Renewer<bigint>>()
  #timer: Timer | undefined

  /**
   * Returns the renewer for a new stream. JSON clients and many gRPC clients begin a stream for each keep-alive, so a
   * stream continues the previous one of its connection.
   */
  renewerOf(call: Pick<Call, 'connection' | 'atEnd'>): Renewer<bigint> {
    const { connection } = call
    const renewer = this.#ended.get(connection) ?? new Renewer()
    this.#ended.delete(connection)
    call.atEnd(() => this.#ended.set(connection, renewer))
    return renewer
  }

  /** `renewer` belongs to the caller's stream. Resolves when the renewal is committed. */
  async renew(store: Pick<Store, 'write'>, renewer: Renewer<bigint>, id: bigint): Promise<Renewal> {
    const now = monotonicMs()
    await new Promise<void>((resume) => {
      const batch = this.#batch
      const before = batch.dueAt
      const joins = renewer.releasedAt === -Infinity && before !== Infinity
      batch.add({ renewer, resume }, joins ? FIRST_WAIT_MS : renewer.slackMs(id, now, PERIOD_PART), now)
      if (batch.dueAt <= now) return this.flush()
      if (batch.dueAt === before) return
      clearTimeout(this.#timer)
      this.#timer = setTimeout(this.flush, Math.floor(batch.dueAt - now))
    })
    const { status, revision, body } = await store.write({ kind: OP_ETCD_KEEP_ALIVE, id }, EtcdStatus.LEASE_NOT_FOUND)
    noteWait(now)
    const ttlMs = status === EtcdStatus.OK ? body.u53() : 0
    noteLease(ttlMs)
    renewer.remember(id, now, ttlMs * USABLE_TTL_PART)
    return { revision, ttlMs }
  }

  /** Submits the waiting keep-alives now. */
  readonly flush = (): void => {
    clearTimeout(this.#timer)
    for (const { resume } of this.#batch.take(monotonicMs())) resume()
  }
}
