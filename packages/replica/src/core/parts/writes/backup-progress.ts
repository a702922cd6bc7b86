// The primary's view of one backup, and the messages that it sends there: records, their retransmissions and
// heartbeats (PROTOCOL 5 R1, R6).
import { backoffMs, FRAGMENT_BYTES, RangeCounter, SLOWEST_BYTES_PER_MS } from '@coppice/protocol'
import type { AppendAckMessage, AppendMessage, Index, Millis, NodeId } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { Tail, TailRecord } from '../../storage/log/log.ts'
import { REPLICATION } from '../../tuning.ts'
import type { Latency } from './latency.ts'

type Needs = Pick<Services, 'role' | 'step' | 'time'>

export class BackupProgress {
  readonly id: NodeId
  /** The end of the backup's durable log, as acknowledged. */
  durable: Index
  /** The last time at which the backup's link, log or disk made progress, or at which the backup was fully caught up. */
  progressAt: Millis
  /** The commit index in the last message to the backup. */
  sentCommit: Index = 0
  /** How long the backup took for the records that it acknowledged last. */
  tookMs: Millis = 0
  /** The shorter of the last two such times, which one lost message does not raise. Infinity during a slow message. */
  usualMs: Millis = 0
  readonly #s: Needs
  readonly #tail: Tail
  /** The entries in the backup's log and its out-of-order buffer, as acknowledged. */
  readonly #received: RangeCounter
  #sentAt: Millis = -Infinity
  #resendAt: Millis = Infinity
  /** The number of retransmissions since the backup last made progress. */
  #resends = 0

  /** The backup has exactly the entries [0, start) on its disk. */
  constructor(s: Needs, tail: Tail, id: NodeId, start: Index) {
    this.#s = s
    this.#tail = tail
    this.id = id
    this.durable = start
    this.#received = new RangeCounter(start)
    this.progressAt = s.step.now
  }

  /** Sends the newest record of the tail. */
  sendRecord(message: AppendMessage): void {
    if (this.#received.low >= message.prevIndex || this.#resendAt === Infinity) this.#resendLater()
    this.#sendAppend(message)
  }

  /** `sentTo`, here and below, is the end of the records that the primary has sent. */
  sendCommit(sentTo: Index): void {
    const s = this.#s
    const { commitIndex } = s.role
    this.#sentAt = s.step.now
    this.sentCommit = commitIndex
    const time = { elapsedMs: s.time.elapsedMs, earliestMs: s.time.earliestMs }
    s.step.send(this.id, { kind: 'commit', epoch: s.role.meta.epoch, commitIndex, nextIndex: sentTo, time })
  }

  onAck(m: AppendAckMessage, latency: Latency): void {
    const { now } = this.#s.step
    const hasProgressed = m.nextIndex > this.#received.low || m.durableIndex > this.durable
    if (m.durableIndex > this.durable) {
      const tookMs = now - (this.#tail.at(this.durable)?.closedAt ?? now)
      this.usualMs = Math.min(this.tookMs, tookMs)
      this.tookMs = tookMs
      latency.onAnswer(this.id, tookMs)
      this.durable = m.durableIndex
    }
    // R1: a backup's log may end at a lower index than it reported before, because a restart loses the entries that
    // were only in memory. Those entries are retransmitted. If the acknowledgement was merely delayed, this costs at
    // most one unnecessary retransmission.
    this.#received.reset(Math.max(m.nextIndex, this.durable), m.holds)
    if (!hasProgressed) return
    this.progressAt = now
    this.#resends = 0
    this.#resendLater()
  }

  /** R6: while the link to a backup makes progress, its records are neither lost nor overdue. */
  onLinkProgress(): void {
    this.progressAt = this.#s.step.now
    this.usualMs = Infinity
    this.#resendLater()
  }

  forgive(sleptMs: Millis): void {
    const { now } = this.#s.step
    this.#resendAt = Math.max(this.#resendAt, Math.min(this.#resendAt + sleptMs, now + 1))
    this.progressAt = Math.min(this.progressAt + sleptMs, now)
  }

  wakeAt(sentTo: Index, heartbeatMs: Millis): Millis {
    const heartbeatAt = heartbeatMs === Infinity ? Infinity : this.#sentAt + heartbeatMs
    return Math.min(heartbeatAt, this.#received.low < sentTo ? this.#resendAt : Infinity)
  }

  tick(sentTo: Index, heartbeatMs: Millis): void {
    const { now } = this.#s.step
    if (this.#received.low < sentTo && now >= this.#resendAt) this.#resend()
    if (heartbeatMs < Infinity && now >= this.#sentAt + heartbeatMs) this.sendCommit(sentTo)
  }

  #sendAppend(message: AppendMessage): void {
    this.#sentAt = this.#s.step.now
    this.sentCommit = message.commitIndex
    this.#s.step.send(this.id, message)
  }

  /** R1: retransmits the missing records, a bounded amount at a time. */
  #resend(): void {
    let bytes = 0
    for (const record of this.#tail.from(this.#received.low)) {
      if (this.#received.has(record.firstIndex, record.end)) continue
      if (bytes > 0 && bytes + record.bytes.length > REPLICATION.resendBytes) break
      bytes += record.bytes.length
      this.#sendAppend(appendOf(this.#s.role, record))
    }
    this.#resends++
    this.usualMs = 0
    this.#resendLater()
  }

  /** The retransmission timeout grows with the backup's usual delay, and with the size of the missing data. */
  #resendLater(): void {
    const bytes = this.#tail.bytesFrom(this.#received.low)
    const doublings = bytes <= FRAGMENT_BYTES ? 0 : Math.min(this.#resends, REPLICATION.maxDoublings)
    const { role, step } = this.#s
    const answerMs = Math.min(2 * this.usualMs, role.params.failMs * REPLICATION.maxResendPart)
    const waitMs = Math.max(REPLICATION.resendAfterMs, answerMs)
    this.#resendAt = step.now + backoffMs(doublings, waitMs + bytes / REPLICATION.resendBytesPerMs)
  }
}

export function appendOf(role: Needs['role'], record: TailRecord): AppendMessage {
  return {
    kind: 'append',
    epoch: role.meta.epoch,
    prevIndex: record.firstIndex,
    prevEntryEpoch: role.epochAt(record.firstIndex - 1),
    commitIndex: role.commitIndex,
    record: record.bytes,
  }
}

/** Returns the backups that lack the `oldest` record of the tail and have stopped making progress, if there are any. */
export function stuckBackups(
  { role, step }: Needs,
  backups: readonly BackupProgress[],
  oldest: TailRecord,
): { since: Millis; waitingFor: NodeId[] } | undefined {
  // A disk shows no progress during a write, so the timeout includes the time to write the record.
  const stuckBefore = step.now - role.params.failMs - oldest.bytes.length / SLOWEST_BYTES_PER_MS
  const stuck = backups.filter((b) => b.durable < oldest.end && Math.max(b.progressAt, oldest.closedAt) < stuckBefore)
  if (stuck.length === 0) return undefined
  return {
    since: Math.max(oldest.closedAt, Math.min(...stuck.map((b) => b.progressAt))),
    waitingFor: stuck.map((b) => b.id),
  }
}
