// Tells whether this replica can reach a working group, which etcd calls having a leader. The proof is a linearizable
// read. Nothing is sent unless a caller asks.
import { connectClerk } from '@coppice/clerk'
import { whenAborted, CoppiceError } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { clearTimeout, monotonicMs, setTimeout, sleep } from '@coppice/runtime'
import { noLeader } from '../errors.ts'
import { STATUS_QUERY } from './tokens.ts'

/** A successful read vouches for the group for this long, in ms. Streams are checked at the same interval. */
const CONFIRMED_MS = 1_000
/**
 * A call is refused when a read has been unanswered for this long, in ms. Most failovers take less. Lost links do not
 * shorten the wait, because they also fail while other servers restart.
 */
const CALL_PATIENCE_MS = 2_000
/** The same for a stream, which is expensive to start again. */
const STREAM_PATIENCE_MS = 4_000
/** The same for a stream, when this replica has lost its links to most servers. */
const CUT_OFF_STREAM_PATIENCE_MS = 2_000
/** The pause after a failed read, in ms. */
const RETRY_MS = 200

export class LeaderMonitor {
  readonly #access: GroupAccess
  readonly #closing = new AbortController()
  #confirmedAt = -Infinity
  /** When the pending read began. It is repeated until it succeeds, so the group has not answered since then. */
  #askedAt: number | undefined
  /** The callers that wait for that read. */
  readonly #waiting = new Set<() => void>()
  /** The functions that end the streams which require a leader. */
  readonly #streams = new Set<() => void>()
  #isWatching = false
  /** A replica that cannot serve reads itself asks the group. The connection is kept, and used by nothing else. */
  #clerk: Awaited<ReturnType<typeof connectClerk>> | undefined
  #isAskingGroup = false

  constructor(access: GroupAccess) {
    this.#access = access
    access.atEnd(async () => {
      this.#closing.abort()
      await this.#clerk?.close()
    })
  }

  get isConfirmed(): boolean {
    return monotonicMs() - this.#confirmedAt < CONFIRMED_MS
  }

  /** Rejects when the group has become unreachable. It never settles once `signal` has aborted. */
  untilLost(signal: AbortSignal): Promise<never> {
    return new Promise((_, reject) => {
      if (signal.aborted) return
      const end = (): void => reject(noLeader())
      this.#streams.add(end)
      whenAborted(signal, () => this.#streams.delete(end))
      if (!this.#isWatching) void this.#watch()
    })
  }

  async #watch(): Promise<void> {
    this.#isWatching = true
    while (this.#streams.size > 0 && !this.#closing.signal.aborted) {
      // A read would keep an idle cluster awake. The config leader's heartbeat is enough to keep a stream open.
      const isWell = !this.#access.isCutOff() && this.#access.isMemberInContact()
      if (!isWell && (await this.isLost())) for (const end of this.#streams) end()
      await sleep(CONFIRMED_MS)
    }
    this.#isWatching = false
  }

  /** Whether the group has been silent for `patienceMs`, or for a shorter time while most links fail. */
  async isLost(patienceMs = STREAM_PATIENCE_MS): Promise<boolean> {
    return !(await this.isReachable(this.#access.isCutOff() ? CUT_OFF_STREAM_PATIENCE_MS : patienceMs))
  }

  /** Whether the group answers the pending read, or a new one, within `patienceMs` of its start. */
  async isReachable(patienceMs = CALL_PATIENCE_MS): Promise<boolean> {
    if (this.isConfirmed) return true
    if (this.#askedAt === undefined) {
      this.#askedAt = monotonicMs()
      void this.#readUntilAnswered()
    }
    const leftMs = this.#askedAt + patienceMs - monotonicMs()
    if (leftMs <= 0) return false
    return new Promise((resolve) => {
      const settle = (): void => {
        clearTimeout(timer)
        this.#waiting.delete(settle)
        resolve(this.isConfirmed)
      }
      const timer = setTimeout(settle, leftMs)
      this.#waiting.add(settle)
    })
  }

  /** The local read is repeated while the group is asked, because a new connection can take seconds on a busy host. */
  async #readUntilAnswered(): Promise<void> {
    const askedAt = this.#askedAt
    while (this.#askedAt === askedAt && !this.#closing.signal.aborted) {
      if ((await this.#access.whyNotReady().catch(String)) === undefined) return this.#confirm()
      if (!this.#isAskingGroup) void this.#askGroup()
      await sleep(RETRY_MS)
    }
  }

  async #askGroup(): Promise<void> {
    const { configServers, group, dialAsServer } = this.#access
    this.#isAskingGroup = true
    try {
      this.#clerk ??= await connectClerk(configServers(), { group, signal: this.#closing.signal }, dialAsServer)
      await this.#clerk.read(STATUS_QUERY)
      this.#confirm()
    } catch (error) {
      // A group that does not know the query yet has answered nevertheless.
      if (error instanceof CoppiceError && error.code === 'INVALID_ARGUMENT') return this.#confirm()
      // The next attempt connects again, because this clerk may have failed permanently.
      await this.#clerk?.close()
      this.#clerk = undefined
    } finally {
      this.#isAskingGroup = false
    }
  }

  #confirm(): void {
    this.#confirmedAt = monotonicMs()
    this.#askedAt = undefined
    for (const settle of this.#waiting) settle()
  }
}
