// F6: decides whether a standby's own copy or the members serve a serializable read or a watch. While the group can be
// reached, the endpoint never goes back behind one of its responses, and serves nothing from a copy that is not current.
import type { ClerkLike, ReadAnswer, WatchFilter, WatchHandle, WatchHandler } from '@coppice/clerk/core'
import { CoppiceError, MAX_CURRENT_LAG_MS, within, type ReplicaStats } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { monotonicMs, sleep } from '@coppice/runtime'
import { holdingTimers } from '@coppice/runtime/internal/helpers'
import { decodeEtcdReply, EtcdStatus, type Revision } from '@coppice/vkv/etcd'
import type { LeaderMonitor } from './leader-monitor.ts'
import { type Reader } from './store.ts'

/**
 * A read waits this long for the copy to reach what the endpoint has returned, in ms. Forwarding it at once would return
 * a newer revision, so that under steady writes the copy would never be used again.
 */
const CATCH_UP_MS = 1_000
/** The interval, in ms, at which a waiting read looks at the copy. */
const POLL_MS = 10
/** The interval, in ms, at which the copy's lag, open watches and forwarded reads are checked. */
const CHECK_MS = 500

const STALE = { stale: true }

type Clerk = Pick<ClerkLike, 'clock' | 'readAnswer' | 'watch'>

export class StandbyCopy {
  readonly #access: Pick<GroupAccess, 'stats'>
  readonly #leader: Pick<LeaderMonitor, 'isLost'>
  /** The highest revision that this endpoint has returned. */
  #returned: Revision = 0
  /** When it last acknowledged a write that makes no revision. */
  #changedAt = -Infinity
  /** When the members last supplied a revision that it had not returned before. */
  #heardAt = -Infinity
  /** Until this time, no read waits for the copy, because one has waited in vain. */
  #slowUntil = -Infinity
  #recent: { readonly at: number; readonly stats: ReplicaStats | undefined } | undefined
  readonly #watches = new Set<WatchHandle>()
  #isPlacing = false

  constructor(access: Pick<GroupAccess, 'stats'>, leader: Pick<LeaderMonitor, 'isLost'>) {
    this.#access = access
    this.#leader = leader
  }

  /** Called for the header of every response. `isFromMembers` is false if the copy may have supplied the revision. */
  onReturned(revision: Revision, isFromMembers: boolean): void {
    if (revision <= this.#returned) return
    this.#returned = revision
    if (isFromMembers) this.#heardAt = monotonicMs()
  }

  /** Called before a compaction, or a change of users or roles, is acknowledged. */
  onChanged(): void {
    this.#changedAt = this.#heardAt = monotonicMs()
  }

  readerOf(clerk: Clerk): Reader {
    return {
      clock: clerk.clock,
      readAnswer: async (query) => (await this.#readCopy(clerk, query)) ?? this.#forward(clerk, query),
      readLatest: (query) => this.#forward(clerk, query),
      watch: (filter, handler) => this.#watch(clerk, filter, handler),
    }
  }

  /** Undefined unless the copy is current. Statistics are expensive, and each answer of the copy has its own age too. */
  #statsIfCurrent(maxAgeMs = CHECK_MS): ReplicaStats | undefined {
    const at = monotonicMs()
    if (this.#recent === undefined || at - this.#recent.at >= maxAgeMs)
      this.#recent = { at, stats: this.#access.stats() }
    const { stats } = this.#recent
    return stats?.standbyProblem === undefined ? stats : undefined
  }

  /** Returns undefined if the members must answer. */
  async #readCopy(clerk: Clerk, query: Uint8Array): Promise<ReadAnswer | undefined> {
    const [begunAt, wanted] = [monotonicMs(), this.#returned]
    const since = Math.max(this.#changedAt, begunAt - MAX_CURRENT_LAG_MS)
    while (this.#statsIfCurrent() !== undefined) {
      const askedAt = monotonicMs()
      const answer = await clerk.readAnswer(query, STALE).catch(ignoreDenial)
      if (answer === undefined) break
      const { status, revision } = decodeEtcdReply(answer.bytes)
      if (status === EtcdStatus.INDEXING) return answer
      // Another endpoint may have returned a revision that lies in the future here.
      if (revision >= wanted && askedAt - answer.ageMs >= since)
        return status === EtcdStatus.FUTURE_REVISION ? undefined : answer
      if (begunAt < this.#slowUntil || !(await this.#advancesBeyond(answer, begunAt + CATCH_UP_MS))) break
    }
    return undefined
  }

  /** Whether the copy becomes newer than this answer before the deadline. */
  async #advancesBeyond({ minIndex, ageMs }: ReadAnswer, deadline: number): Promise<boolean> {
    while (monotonicMs() < deadline) {
      await sleep(POLL_MS)
      const stats = this.#statsIfCurrent(POLL_MS)
      if (stats === undefined) return false
      if (stats.commitIndex > minIndex || (stats.standbyLagMs ?? 0) < ageMs) return true
    }
    this.#slowUntil = monotonicMs() + MAX_CURRENT_LAG_MS
    return false
  }

  /** Asks the members. If they are out of reach, the copy answers, however old it is. */
  async #forward(clerk: Clerk, query: Uint8Array): Promise<ReadAnswer> {
    const abandon = new AbortController()
    const answered = clerk.readAnswer(query, { signal: abandon.signal })
    for (;;) {
      const outcome = await Promise.race([answered, this.#isOutOfReach()])
      if (outcome === true) break
      const answer = outcome || (await within<ReadAnswer>(holdingTimers, CHECK_MS, answered))
      if (answer !== undefined) return answer
    }
    abandon.abort()
    return clerk.readAnswer(query, STALE)
  }

  /** After an outage, a caller's connection may reach the group before the monitor's does. */
  async #isOutOfReach(): Promise<boolean> {
    return (await this.#leader.isLost(MAX_CURRENT_LAG_MS)) && monotonicMs() - this.#heardAt > MAX_CURRENT_LAG_MS
  }

  /** Events come from the copy if possible. Events from the members would make each read wait for the copy. */
  #watch(clerk: Clerk, filter: WatchFilter, handler: WatchHandler): WatchHandle {
    const handle = clerk.watch({ ...filter, stale: this.#statsIfCurrent() !== undefined }, handler)
    this.#watches.add(handle)
    if (!this.#isPlacing) void this.#placeWatches()
    const close = (): void => {
      this.#watches.delete(handle)
      handle.close()
    }
    return { ...handle, close }
  }

  async #placeWatches(): Promise<void> {
    this.#isPlacing = true
    while (this.#watches.size > 0) {
      const isStale = this.#statsIfCurrent() !== undefined || (await this.#isOutOfReach())
      for (const watch of this.#watches) watch.setStale!(isStale)
      await sleep(CHECK_MS)
    }
    this.#isPlacing = false
  }
}

/** The members may know of a permission that the copy lacks. */
function ignoreDenial(error: unknown): undefined {
  if (!(error instanceof CoppiceError) || error.code !== 'UNAUTHORIZED') throw error
}
