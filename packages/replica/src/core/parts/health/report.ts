// Sends reports to the config service (PROTOCOL 2, 3 L1). A report serves as registration, heartbeat and lease request.
// A replica sends its reports to the config leader, or to all config servers until the leader is known.
import { backoffMs, IDLE_REPORTS_PER_FAIL_MS, SLOWEST_BYTES_PER_MS, epochAt } from '@coppice/protocol'
import type { ConfigToReplica, Epoch, Millis, NodeId, Report } from '@coppice/protocol'
import { segmentStart } from '../../storage/log/plan-delta.ts'
import { reportFork } from '../epochs/divergence.ts'
import { type Lease } from '../lease.ts'
import type { Replication } from '../writes/replication.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { LightLoad } from './light-load.ts'
import type { Timing } from './timing.ts'
import type { WritesByZone } from '../writes/writes-by-zone.ts'
import { REPORTS } from '../../tuning.ts'

type Needs = Pick<
  Services,
  'activity' | 'disk' | 'log' | 'options' | 'random' | 'recovered' | 'role' | 'space' | 'state' | 'step' | 'versions'
>
type Answer = Extract<ConfigToReplica, { kind: 'answer' }>
type Grant = Extract<ConfigToReplica, { kind: 'grant' }>

export class Reporter implements Task {
  readonly isActive = true
  readonly #s: Needs
  readonly #lease: Lease
  readonly #replication: Replication
  readonly #writes: WritesByZone
  readonly #timing: Timing
  readonly #load: LightLoad
  #leader: NodeId | '' = ''
  #unanswered = 0
  #at: Millis
  #sentAt: Millis = -Infinity
  #knowsEnd = false
  /** The short lease that the last report requested, if any. */
  #shortLease: ReturnType<Lease['shortTerm']>
  /** Whether this replica needed no lease at its last report. */
  #wentWithoutLease = false
  /** The last epoch for which this server has reported that it is the primary. */
  #reportedLeading: Epoch = 0

  constructor(s: Needs, lease: Lease, replication: Replication, writes: WritesByZone, timing: Timing) {
    this.#timing = timing
    this.#s = s
    this.#load = new LightLoad(s)
    this.#writes = writes
    this.#lease = lease
    this.#replication = replication
    this.#at = s.step.now
  }

  /** The leader of the config service, as far as this replica knows. */
  get leader(): NodeId | '' {
    return this.#leader
  }

  get wakeAt(): Millis {
    const s = this.#s
    // A new primary reports immediately, because the config leader measures how long writes were unavailable. So does a
    // member that needs a lease again, or whose light load ends with its epoch.
    const isUrgent =
      (s.role.leading && this.#reportedLeading !== s.role.meta.epoch) ||
      (this.#wentWithoutLease && this.#lease.isNeeded) ||
      this.#load.isInterrupted
    return Math.min(this.#at, this.#timing.reportAt, isUrgent ? s.step.now : Infinity)
  }

  /** The number of reports that were sent since the leader last answered. */
  get unanswered(): number {
    return this.#unanswered
  }

  /** Sends a report now instead of at the next interval. */
  soon(): void {
    this.#at = this.#s.step.now
    this.tick()
  }

  /** Requests one lease of this duration, although no read needs it. */
  requestLease(ms: Millis): void {
    this.#send(ms)
  }

  tick(): void {
    if (this.#s.step.now >= this.wakeAt) this.#send()
  }

  #send(singleLeaseMs?: Millis): void {
    const s = this.#s
    if (s.role.leading) this.#reportedLeading = s.role.meta.epoch
    this.#sentAt = s.step.now
    if (this.#unanswered >= REPORTS.maxUnanswered) this.#leader = ''
    const report = this.#report(singleLeaseMs)
    const everyMs = this.#intervalMs * (s.role.leaving ? REPORTS.leavingPart : this.#slowness)
    this.#at = s.step.now + this.#jittered(everyMs)
    this.#unanswered++
    if (this.#leader !== '') s.step.send(this.#leader, report)
    else {
      // P6: report to the config servers in both the known list and the command line's list, because either list may be
      // outdated. Even a removed config server answers with the leader's name.
      const ids = [...this.configServers(), ...s.options.configServers].map((c) => c.id)
      for (const id of new Set(ids)) s.step.send(id, report)
    }
  }

  /** Records a lease grant. Only the config leader grants leases, so the sender is the leader. */
  onGrant(from: NodeId, m: Grant): void {
    this.#s.space.ofGroup = m.noSpace
    this.#leader = from
    this.#unanswered = 0
  }

  /**
   * Replies to the idle leader's heartbeat with a report. The replica's own timer is then only a fallback, and is set to
   * the longest usual interval so that the next heartbeat comes first.
   */
  onHeartbeat(from: NodeId): void {
    if (from !== this.#leader || !this.#reportsRarely) return
    this.#unanswered = 0
    this.soon()
    // The leader is not late with its answer to this report before the fallback is due.
    this.#unanswered = 0
    this.#at = this.#s.step.now + this.#intervalMs * (1 + REPORTS.jitter)
  }

  onAnswer(from: NodeId, m: Answer): void {
    if (m.forked === this.#s.role.meta.checkpointId) reportFork(this.#s, m.forkedAt) // M6
    if (m.ended === true && !this.#knowsEnd) {
      this.#knowsEnd = true
      this.#s.step.event('groupEnded', { group: m.group })
    }
    if (m.leader === from) {
      // A quiescent replica stops its frequent reports once the leader knows that the replica is quiescent. The replica
      // can be sure of that only if this message answers one of its reports and the leader has not changed.
      const knows = this.#unanswered > 0 && this.#leader === from
      if (this.#s.activity.resting) this.#at = this.#s.step.now + (knows ? this.#jittered(REPORTS.restingMs) : 0)
      this.#unanswered = 0
      this.#s.space.ofGroup = m.noSpace
    }
    if (m.leader === '' || m.leader === this.#leader) return
    this.#leader = m.leader
    this.#unanswered = 0
    // Send the next report soon in two cases:
    // - The sender is not the leader, so the report must go to the leader instead. The short delay avoids flooding two
    // servers that name each other as the leader.
    // - The replica reports rarely, so its next regular report would reach the new leader too late.
    if (m.leader !== from || this.#reportsRarely) this.#at = Math.min(this.#at, this.#sentAt + REPORTS.hintPauseMs)
  }

  /**
   * Returns the config servers from the newest configuration. Until a configuration has arrived, it returns the stored
   * list or, on the very first start, the list from the command line.
   */
  configServers(): readonly { readonly id: NodeId; readonly storeId?: string }[] {
    const known = this.#s.role.configuration?.configServers ?? this.#s.role.meta.configServers ?? []
    return known.length > 0 ? known : this.#s.options.configServers
  }

  /**
   * Brings the next report forward if necessary. The report was scheduled with the default interval, and the group's
   * own interval may be shorter.
   */
  keepPace(): void {
    if (this.#s.activity.resting) return
    this.#at = Math.min(this.#at, this.#sentAt + this.#intervalMs * (1 + REPORTS.jitter))
  }

  /** Whether the replica renews no lease, and reports only as often as necessary to avoid being considered dead. */
  get #reportsRarely(): boolean {
    return this.#s.activity.quiescent || this.#load.isLight
  }

  get #intervalMs(): Millis {
    const { resting } = this.#s.activity
    const { params } = this.#s.role
    if (this.#shortLease !== undefined) return this.#shortLease.renewMs
    return this.#reportsRarely && !resting
      ? Math.max(params.renewMs, params.failMs / IDLE_REPORTS_PER_FAIL_MS)
      : params.renewMs
  }

  get #slowness(): number {
    const { options } = this.#s
    const { resting } = this.#s.activity
    if (options.restAfterMs === undefined || this.#unanswered < REPORTS.maxUnanswered) return 1
    return backoffMs(
      this.#unanswered - REPORTS.maxUnanswered,
      2,
      resting ? REPORTS.slowestRestingFactor : REPORTS.slowestFactor,
    )
  }

  #jittered(ms: Millis): Millis {
    return ms * (1 - REPORTS.jitter + 2 * REPORTS.jitter * this.#s.random())
  }

  /**
   * Whether this member should leave the group because its state must be rebuilt. It leaves only if enough other members
   * remain, and then rejoins from a snapshot.
   */
  get #leavesToRebuild(): boolean {
    const { activated, members, params } = this.#s.role
    return this.#s.state.rebuildAfter !== undefined && activated && members.length > (params.minReplicas ?? 1)
  }

  #report(singleLeaseMs: Millis | undefined): Report {
    const s = this.#s
    const { id, address, zone, wanted, nonVoting } = s.options
    const { freeDiskBytes, copyBytes, memory } = s.space
    const meta = s.disk.durableMeta // Only durable metadata is reported.
    const entered = meta.epoch > 0 && meta.epoch === s.role.meta.epoch
    const hasEntries =
      entered &&
      !s.role.hasUncommittedSkip &&
      s.log.nextIndex > meta.start &&
      epochAt(s.role.meta.lineage, meta.start) === meta.epoch
    const lastCommitted = s.role.commitIndex - 1
    this.#wentWithoutLease = !this.#lease.isNeeded
    const asks =
      (this.#lease.isNeeded || singleLeaseMs !== undefined) &&
      entered &&
      meta.diverged === undefined &&
      !s.activity.quiescent &&
      !s.role.reloading &&
      s.role.params.leaseReads &&
      this.#lease.noLeaseBelow <= meta.epoch
    const timing = this.#timing.measure()
    // Writes would notice how long this member's lease outlives the member.
    this.#shortLease = asks ? this.#lease.shortTerm(this.#timing.lateMs, this.#timing.isSteady) : undefined
    const leaseMs = singleLeaseMs ?? this.#shortLease?.ms
    const { diskMs } = this.#timing
    const trouble = this.#trouble()
    const writes = this.#writes.due()
    this.#load.onReport(this.#lease.isNeeded || this.#timing.isSteady || trouble !== undefined, timing)
    const isIdle = s.activity.quiescent && !s.activity.resting
    // A heartbeat neither names the leader nor ends a shortage of space, so these need a full answer.
    const needsAnswer = asks || !(isIdle || this.#load.isLight) || this.#leader === '' || s.space.ofGroup !== undefined
    const knownVersion = needsAnswer ? undefined : s.role.configuration?.version
    return {
      kind: 'report',
      group: meta.group,
      server: { id, storeId: meta.storeId, address, ...(zone === undefined ? {} : { zone }) },
      epoch: meta.epoch,
      checkpointId: meta.checkpointId,
      ...(hasEntries ? { entriesFrom: meta.start } : {}),
      committedIn: [s.role.epochAt(lastCommitted), segmentStart(s.role.meta.lineage, lastCommitted)],
      ...(s.recovered.meta.epoch > 0 && !s.role.acceptedByPrimary ? { restarted: true as const } : {}),
      sealedFor: meta.sealedFor,
      cannotLead: meta.epoch > 0 && s.recovered.meta.claim === meta.epoch,
      activated: s.role.activated,
      leading: s.role.leading && meta.claim === meta.epoch,
      nextIndex: s.log.nextIndex,
      durableIndex: s.disk.durableIndex,
      commitIndex: s.role.commitIndex,
      base: s.log.base,
      ...(meta.cut === undefined ? {} : { cut: meta.cut }),
      digest: s.versions.current,
      ...(s.versions.names.length > 1 ? { versions: [...s.versions.names] } : {}),
      nonce: asks ? this.#lease.ask(leaseMs) : '',
      ...(leaseMs === undefined ? {} : { leaseMs }),
      freeDiskBytes,
      ...(copyBytes === undefined ? {} : { copyBytes }),
      ...(s.recovered.changes.missingBytes > 0 && { missingHistory: s.recovered.changes.missingBytes }),
      ...(memory === undefined ? {} : { memory }),
      ...(diskMs === undefined ? {} : { diskMs }),
      timing,
      ...(trouble === undefined ? {} : { trouble }),
      ...(writes === undefined ? {} : { writes }),
      ...(s.role.leaving || this.#leavesToRebuild ? { leaving: true as const } : {}),
      ...(nonVoting === true && { nonVoting }),
      ...(s.role.isStandby && { isStandby: true as const }),
      ...(s.activity.resting ? { rests: true as const } : {}),
      ...(isIdle ? { idle: true as const } : {}),
      ...(knownVersion === undefined ? {} : { knownVersion }),
      // The wanted number of members is sent only before the first epoch. Afterwards it is stored in the register.
      ...(wanted === undefined || meta.epoch > 0 ? {} : { wanted }),
    }
  }

  /**
   * Returns the problem to report to the config leader, if any: a disk write or an uncommitted operation that has
   * stalled. The limit is the failure timeout T_fail plus an allowance for the size of the data. The result names the
   * members that are causing the delay.
   */
  #trouble(): Report['trouble'] {
    const s = this.#s
    const { failMs } = s.role.params
    const fsync = s.step.now - s.disk.oldestBegunAt
    // A large write takes time even on a healthy disk.
    if (fsync > failMs + s.disk.oldestBytes / SLOWEST_BYTES_PER_MS)
      return { kind: 'fsync', sinceMs: fsync, waitingFor: [s.options.id] }
    const waiting = this.#replication.waiting()
    if (waiting === undefined) return undefined
    return { kind: 'uncommitted', sinceMs: s.step.now - waiting.since, waitingFor: waiting.waitingFor }
  }
}
