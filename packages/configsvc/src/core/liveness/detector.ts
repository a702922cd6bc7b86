// Records what the config leader hears from the servers of one group (PROTOCOL 2). `deathOf` and `lags` judge it.
import { firstStoreOf, shortageOf, Recent, TYPICAL_MS } from '@coppice/protocol'
import type { ConfigState, Epoch, Index, Millis, NodeId, Report } from '@coppice/protocol'
import { ASKED_PER_FAIL_MS } from '../tuning.ts'
import type { Evidence, Judge } from './evidence.ts'
import { FailTimeout } from './fail-timeout.ts'
import { Processes, type Voucher } from './processes.ts'
import { deadlineOf, timeoutOf } from './timeouts.ts'

class Known {
  firstReportAt: Millis = Infinity
  lastContactAt: Millis = -Infinity
  /**
   * The time at which the server's port refused a connection, or undefined if that has not happened since its last
   * message.
   */
  goneAt: Millis | undefined
  report: Report | undefined
  reportedAt: Millis = -Infinity
  /** The last times at which another replica saw a transfer with the server progress, and its core waited for user code. */
  progressAt: Millis = -Infinity
  blockedAt: Millis = -Infinity
  blockedMs?: Recent
  /**
   * The time since which this quiescent server has had to prove its own liveness, because another member became active.
   * The server's next message resets the field to undefined. While the field is undefined, any heartbeat from the
   * server's process proves that the server is alive.
   */
  doubtedAt: Millis | undefined
  /** The time at which the server was last probed. */
  askedAt: Millis = -Infinity
  /**
   * True if the server's answer to SEAL showed that it has lost entries that were reported as durable or committed in
   * this epoch.
   */
  lostData = false
  /** The time since which the server has continuously reported an epoch below the chosen one, or undefined. */
  behindSince: Millis | undefined
  /**
   * The time since which the server has continuously reported a durable index below `durableIndex`, although no
   * truncation was ordered.
   */
  shrunkSince: Millis | undefined
  /** The highest durable index that the server has reported, and the epoch in which it did so. */
  durableEpoch: Epoch = -1
  durableIndex: Index = 0
}

export class Detector implements Evidence {
  readonly judge: Judge
  readonly #processes: Processes
  readonly #timeout = new FailTimeout()
  readonly #knownById = new Map<NodeId, Known>()
  /**
   * For each member, the index at which it was allowed to truncate its log, and the epoch to which that permission
   * applies.
   */
  readonly #cuts = new Map<NodeId, { readonly epoch: Epoch; readonly at: Index }>()
  /** For each id, the time of the last report from a store that is not registered yet. */
  readonly #unregisteredAt = new Map<NodeId, Millis>()
  /** Silence is measured from this time at the earliest: this leader's election. */
  readonly #countFrom: Millis
  /** Highest commit index any member reported in `commitEpoch`. */
  #commitEpoch: Epoch = 0
  #commitIndex: Index = 0

  constructor(judge: Judge, processes = new Processes()) {
    this.#countFrom = judge.now
    this.judge = judge
    this.#processes = processes
  }

  /** T_fail, as it applies now. */
  get failMs(): Millis {
    return this.#timeout.follow(this.judge.now, this.judge.chosen.params.failMs)
  }

  /** How long the leader waits for `id`. */
  timeoutOf(id: NodeId): Millis {
    return timeoutOf(this, id)
  }

  /** S1: the time that has passed since `since`, without the leader's own pauses. */
  waitedMs(since: Millis): Millis {
    return this.judge.now - since - this.judge.health.pausedSince(since)
  }

  onMachineWaits(now: Millis, id: NodeId, ms: Millis): void {
    const k = this.#known(id)
    k.blockedAt = now
    ;(k.blockedMs ??= new Recent()).add(now, ms)
  }

  /** The longest time for which user code has held up the server, in the period of typical measurements (S7). */
  machineMs(id: NodeId): Millis {
    return this.#knownById.get(id)?.blockedMs?.over(this.judge.now, TYPICAL_MS).max ?? 0
  }

  /** Whether user code has lately held up the server (S7). */
  waitsForMachine(id: NodeId): boolean {
    return this.judge.now - (this.#knownById.get(id)?.blockedAt ?? -Infinity) < TYPICAL_MS / 2
  }

  /** The last time at which a slow message between `id` and another replica made progress. */
  progressAt(id: NodeId): Millis {
    return this.#knownById.get(id)?.progressAt ?? -Infinity
  }

  /**
   * Records that a message has arrived from a server. The caller has checked that the sender has the registered store.
   */
  onContact(now: Millis, id: NodeId): void {
    const k = this.#known(id)
    k.lastContactAt = now
    k.goneAt = undefined
    k.doubtedAt = undefined
  }

  /**
   * Treats the server as silent until its next message. Returns false if the server was already silent.
   */
  onGone(now: Millis, id: NodeId): boolean {
    if (this.silent(now, id)) return false
    this.#known(id).goneAt = now
    return true
  }

  onReport(now: Millis, report: Report, chosen: ConfigState): void {
    this.onContact(now, report.server.id)
    this.#unregisteredAt.delete(report.server.id)
    const k = this.#known(report.server.id)
    if (k.report === undefined) k.firstReportAt = now
    k.report = report
    k.reportedAt = now
    for (const id of report.timing?.transfers ?? [])
      if (this.hasContact(id)) this.#known(id).progressAt = k.progressAt = now
    const isMember = chosen.members.includes(report.server.id)
    if (report.rests === undefined && isMember) this.#doubtQuiescentMembers(now)
    // A report of an older epoch can mean that the member has lost data. It can also be a delayed report from before
    // the activation. The member therefore counts as having lost data only if such reports continue.
    const behind = report.epoch < chosen.epoch && isMember
    k.behindSince = behind ? (k.behindSince ?? now) : undefined
    if (report.cut !== undefined) this.mayCut(report.cut.epoch, report.server.id, report.cut.at)
    // A replica that has copied entries of this epoch, or has left it, knows of its commits too.
    if (report.epoch === chosen.epoch || report.committedIn?.[0] === chosen.epoch)
      this.onCommitted(chosen.epoch, report.commitIndex)
    if (report.epoch !== chosen.epoch) return
    if (k.durableEpoch !== report.epoch) {
      k.durableEpoch = report.epoch
      k.durableIndex = 0
      k.shrunkSince = undefined
    }
    // R4: a lower durable index means that acknowledged entries are missing, unless this is an older report that was
    // delayed. The member therefore counts as having lost data only if such reports continue. A sealed member is
    // exempt, because ENTER may truncate its log.
    const shrunk = report.durableIndex < k.durableIndex && report.sealedFor <= report.epoch
    k.shrunkSince = shrunk ? (k.shrunkSince ?? now) : undefined
    k.durableIndex = Math.max(k.durableIndex, report.durableIndex)
    // The member may have returned with its newer data directory. If it has not, the next SEAL shows that again.
    if (report.restarted === true && report.durableIndex >= this.leastNext(report.epoch, report.server.id))
      k.lostData = false
  }

  /** Records a report from a store that is waiting to be registered under this id. */
  onUnregisteredReport(now: Millis, id: NodeId): void {
    this.#unregisteredAt.set(id, now)
  }

  /** The time until which a new store with this id counts as being registered, or -Infinity if there is none. */
  registeringUntil(id: NodeId): Millis {
    return (this.#unregisteredAt.get(id) ?? -Infinity) + this.failMs
  }

  /** Forgets the reports of an earlier store with this id. */
  forget(id: NodeId): void {
    this.#knownById.delete(id)
  }

  /** The server's newest report, unless it is older than `withinMs`. */
  report(id: NodeId, withinMs = Infinity): Report | undefined {
    const k = this.#knownById.get(id)
    return k !== undefined && this.judge.now - k.reportedAt < withinMs ? k.report : undefined
  }

  /** The time at which this leader received its first report from `id`, or Infinity if it has received none. */
  firstReportAt(id: NodeId): Millis {
    return this.#knownById.get(id)?.firstReportAt ?? Infinity
  }

  /**
   * Whether the server has sent a message to this leader and has not timed out since. Only such a server may become a
   * member.
   */
  alive(now: Millis, id: NodeId): boolean {
    return this.#knownById.has(id) && !this.silent(now, id)
  }

  hasContact(id: NodeId): boolean {
    return this.#knownById.has(id)
  }

  /** Whether the server has been silent for too long, and counts as dead. */
  silent(now: Millis, id: NodeId): boolean {
    return now >= this.silentAt(id)
  }

  /** The time at which `id` will count as dead unless it sends a message. */
  silentAt(id: NodeId): Millis {
    return deadlineOf(this, id)
  }

  /** S1: the time of the last sign of life from `id`, plus the time for which the judge has not run since. */
  silentSince(id: NodeId): Millis {
    const k = this.#knownById.get(id)
    const at = Math.max(this.#countFrom, k?.lastContactAt ?? -Infinity, this.progressAt(id), this.#vouchedAt(k))
    return at + this.judge.health.pausedSince(at)
  }

  /** The time of the last message that the server's process sent for any group. */
  processHeardAt(id: NodeId): Millis {
    const k = this.#knownById.get(id)
    return k?.report === undefined ? -Infinity : this.#processes.vouchedAt(k.report.server.storeId, k.reportedAt)
  }

  /** Whether the server is quiescent and its process is alive. */
  isQuiescent(now: Millis, id: NodeId): boolean {
    return this.#knownById.get(id)?.report?.rests === true && !this.silent(now, id)
  }

  /** The quiescent servers that are due for a probe. */
  unasked(now: Millis): readonly NodeId[] {
    const due = [...this.#knownById].filter(
      ([id, k]) => k.doubtedAt !== undefined && this.#isLongAgo(now, k.askedAt) && !this.silent(now, id),
    )
    for (const [, k] of due) k.askedAt = now
    return due.map(([id]) => id)
  }

  /**
   * Returns the process whose heartbeats prove that this quiescent server is alive. Returns undefined if the server is
   * not quiescent or must prove its own liveness.
   */
  voucherOf(now: Millis, id: NodeId): Voucher | undefined {
    if (!this.isQuiescent(now, id)) return undefined
    const { report, reportedAt, doubtedAt } = this.#knownById.get(id)!
    if (doubtedAt !== undefined) return undefined
    return { process: firstStoreOf(report!.server.storeId), reportedAt, failMs: this.failMs }
  }

  /** The time since which the server's port refuses connections, or Infinity. */
  goneAt(id: NodeId): Millis {
    const k = this.#knownById.get(id)
    return k?.goneAt !== undefined && this.#vouchedAt(k) <= k.goneAt ? k.goneAt : Infinity
  }

  /** The server's newest report, if it is recent enough to be trusted. */
  freshReport(now: Millis, id: NodeId): Report | undefined {
    return this.report(id, this.failMs) ?? this.report(id, this.isQuiescent(now, id) ? Infinity : this.timeoutOf(id))
  }

  /** R4: records that the server has lost data. It must copy the state to be a member again. */
  markLost(id: NodeId): void {
    this.#known(id).lostData = true
  }

  /** Records that the server has entered a new epoch with complete data, which clears any suspicion of data loss. */
  markWhole(id: NodeId): void {
    const k = this.#known(id)
    k.lostData = false
    k.behindSince = undefined
    k.shrunkSince = undefined
  }

  /**
   * Whether the server counts as having lost data. This is the case if SEAL showed a loss. It is also the case if, for
   * T_fail, the server has kept reporting an outdated epoch or a log that has shrunk.
   */
  lostData(now: Millis, id: NodeId): boolean {
    const k = this.#knownById.get(id)
    if (k === undefined) return false
    const since = Math.min(k.behindSince ?? Infinity, k.shrunkSince ?? Infinity)
    return k.lostData || (since <= now && this.waitedMs(since) >= this.timeoutOf(id))
  }

  /**
   * Records that a member of `epoch` may truncate its log at `start`. Either the member was sent an ENTER with that
   * index, or it has reported such a truncation. The truncation is not a data loss. Some sealed member of `epoch` has
   * no entries beyond `start`, and a commit needs all members, so no such entry can have been committed.
   */
  mayCut(epoch: Epoch, id: NodeId, start: Index): void {
    const before = this.#cuts.get(id)
    // A delayed message from an older epoch does not affect this one.
    if (before !== undefined && before.epoch > epoch) return
    this.#cuts.set(id, { epoch, at: before?.epoch === epoch ? Math.min(before.at, start) : start })
  }

  /**
   * Returns the minimum end index of the log of `id` in `epoch`. A log that ends earlier has lost data. The minimum is
   * the higher of two indexes: the commit index that any member reported, and the durable index that `id` itself
   * reported.
   */
  leastNext(epoch: Epoch, id: NodeId): Index {
    const k = this.#knownById.get(id)
    const reported = k !== undefined && k.durableEpoch === epoch ? k.durableIndex : 0
    const cut = this.#cuts.get(id)
    const durable = cut?.epoch === epoch ? Math.min(reported, cut.at) : reported
    return Math.max(durable, this.committed(epoch))
  }

  /** Records a commit index that the successor of the chosen `epoch` must reach. */
  onCommitted(epoch: Epoch, index: Index): void {
    this.#commitIndex = Math.max(this.committed(epoch), index)
    this.#commitEpoch = epoch
  }

  /** Highest commit index of `epoch` that anybody reported. */
  committed(epoch: Epoch): Index {
    return this.#commitEpoch === epoch ? this.#commitIndex : 0
  }

  /**
   * Called when a member is active and may therefore need the quiescent members. The quiescent members must now prove
   * their own liveness, because a replica can fail while its process continues to run.
   */
  #doubtQuiescentMembers(now: Millis): void {
    for (const k of this.#knownById.values())
      if (k.report?.rests === true && this.#isLongAgo(now, k.lastContactAt)) k.doubtedAt ??= now
  }

  #isLongAgo(now: Millis, at: Millis): boolean {
    return now - at >= this.failMs / ASKED_PER_FAIL_MS
  }

  /** The last time at which the process of a quiescent server proved its liveness. */
  #vouchedAt(k: Known | undefined): Millis {
    if (k?.report?.rests !== true) return -Infinity
    return Math.min(this.#processes.vouchedAt(k.report.server.storeId, k.reportedAt), k.doubtedAt ?? Infinity)
  }

  #known(id: NodeId): Known {
    let k = this.#knownById.get(id)
    if (k === undefined) this.#knownById.set(id, (k = new Known()))
    return k
  }
}

/**
 * The resource (disk or memory) that a server is short of, if any. Such a server may remain a member but not
 * the primary, because a full primary rejects every write that needs space.
 */
export function spaceShortage(detector: Detector, id: NodeId): string | undefined {
  const report = detector.report(id)
  return report === undefined ? undefined : shortageOf(report)
}

/**
 * Whether a server has been a member, or is a standby that has caught up. It needs no room for another copy, because it
 * keeps or replaces its own.
 */
export function holdsState(detector: Detector, id: NodeId): boolean {
  const { epoch = 0, isStandby = false } = detector.report(id) ?? {}
  return epoch > 0 || isStandby
}

/** D1: why a server cannot join `members`, if it lacks the version of the state machine that they run. */
export function machineMismatch(detector: Detector, members: readonly NodeId[], id: NodeId): string | undefined {
  const digest = members.map((member) => detector.report(member)?.digest).find((d) => d !== undefined)
  const report = detector.report(id)
  if (digest === undefined || report === undefined) return undefined
  // The server's state may still use an older version. Replaying the log switches that state to the group's version.
  const has = report.versions ?? [report.digest]
  return has.includes(digest) ? undefined : `runs state machine ${has.join(', ')}, but the group runs ${digest}`
}
