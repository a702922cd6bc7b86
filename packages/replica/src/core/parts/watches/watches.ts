// The watches at this replica. Every watcher of a topic receives each committed change of that topic once, in order
// (I7). A watcher that lags or starts in the past catches up in bounded pieces. A watcher that does not read uses no
// memory (backpressure).
import { copyOf, MAX_WATCH_BYTES_UNDER_WAY, MAX_WATCH_WINDOW_BYTES, WATCH_CREDIT_BYTES } from '@coppice/protocol'
import type {
  ConnectionId,
  CreditMessage,
  Index,
  Millis,
  Ops,
  UnwatchMessage,
  WatchEndReason,
  WatchMessage,
} from '@coppice/protocol'
import type { PayloadFilter } from '../../state/capabilities.ts'
import { refusalOfWatch } from '../../state/tokens/permit.ts'
import type { Journal } from '../../journal/journal.ts'
import type { Position } from '../../journal/record.ts'
import type { Lease } from '../lease.ts'
import type { Ping, PingOutcome } from '../reads/ping.ts'
import type { Reporter } from '../health/report.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { MAX_FUTURE_ENTRIES } from '../../storage/rollback.ts'
import { CatchUpBatches } from './catch-up-batches.ts'
import { CatchUp } from './catch-up.ts'
import { WatchLeaseGuard } from './lease-guard.ts'
import { DeferredChanges } from './deferred-changes.ts'
import { OpenWatches } from './open-watches.ts'
import { Scan, type Meter } from './scan.ts'
import { Watch } from './watch.ts'
import { WATCHES } from '../../tuning.ts'

type Needs = Pick<
  Services,
  'access' | 'bytes' | 'lag' | 'log' | 'recovered' | 'role' | 'rules' | 'scheduler' | 'state' | 'step'
>

const NOTHING: Ops = { buffer: new Uint8Array(0), start: 0, end: 0 }

export class Watches implements Task {
  readonly deferred = new DeferredChanges(({ connection, watchId }, changes, next) =>
    this.#s.step.reply(connection, { kind: 'changes', watchId, epoch: this.#s.role.meta.epoch, next, changes }),
  )
  readonly #batches = new CatchUpBatches((watch, changes, next) =>
    this.deferred.offer(this.#s.step.now, watch, changes, next, 1),
  )
  readonly #s: Needs
  readonly #lease: Lease
  readonly #ping: Ping
  readonly #reporter: Reporter
  readonly #log: Journal
  readonly #right: WatchLeaseGuard
  readonly #open: OpenWatches
  readonly #meter: Meter = { left: 0 }
  /** The watchers that receive new changes as they are committed. */
  readonly #live: Scan
  readonly #lagging: CatchUp
  /** All entries below this index have been scanned for the live watchers. */
  #headIndex: Index = 0
  /** True if the last scan stopped before it reached the end of the committed changes. */
  #stoppedEarly = false
  /** True while the scan waits for a block of the journal from the disk. */
  #awaitsDisk = false
  /** True if a watch has started since the last delivery. */
  #hasNew = false
  /** The started watchers that have had no message yet. */
  readonly #unanswered = new Set<Watch>()
  /** The watchers from now that catch up with the changes since their start. They count as up to date. */
  readonly #joining = new Set<Watch>()
  /** The live watchers that get a progress notification once the scan has passed an index. */
  readonly #wantProgress = new Map<Watch, Index>()
  /** Watchers whose first index lies above `#headIndex`. */
  readonly #ahead = new Set<Watch>()
  /**
   * Lagging watchers that are within their own flow control limit, but wait because too many bytes are in flight to all
   * watchers together.
   */
  readonly #held = new Set<Watch>()
  #underWay = 0
  /** The messages of the current delivery, and the time until which the next one waits; 0 if it does not. */
  #sent = 0
  #pausedUntil: Millis = 0
  #progressAt: Millis = 0
  #progressFrom: Position = 0
  /** The last time at which this replica was in a running epoch and not partitioned. */
  #fineAt: Millis = 0

  constructor(s: Needs, lease: Lease, reporter: Reporter, ping: Ping, maxFeeds?: number) {
    this.#open = new OpenWatches(maxFeeds)
    this.#s = s
    this.#lease = lease
    this.#ping = ping
    this.#reporter = reporter
    this.#log = s.recovered.changes
    this.#live = new Scan(s.bytes, 0)
    this.#lagging = new CatchUp(this.#log, s.recovered.journalIo, s.bytes, {
      read: (scan, to) => this.#read(scan, to),
      onCaughtUp: (watch) => this.#goLive(watch),
      onLost: (watch) => this.#compacted(watch),
    })
    this.#right = new WatchLeaseGuard(s, lease, ping)
  }

  get size(): number {
    return this.#open.size
  }

  /** The number of watchers with undelivered changes. */
  get slow(): number {
    return this.#open.size - this.#live.watches.size - this.#ahead.size
  }

  /** The number of watches of clients. A gateway counts the watchers behind its feeds. */
  get watchers(): number {
    return this.#open.size - this.#open.feeds
  }

  get byToken(): OpenWatches['byToken'] {
    return this.#open.byToken
  }

  get mostOfOne(): number {
    return this.#open.mostOfOne
  }

  onWatch(connection: ConnectionId, m: WatchMessage): void {
    const s = this.#s
    this.#drop(connection, m.watchId)
    if (!this.#mayServe()) return this.#refuse(connection, m.watchId, 'moved')
    const view = m.view && s.rules.journalUser?.viewOf?.(m.stream, copyOf(m.view))
    if (m.view !== undefined && view === undefined) return this.#refuse(connection, m.watchId, 'unsupported')
    if (this.#open.size === 0) this.#fineAt = this.#progressAt = s.step.now
    const watch = new Watch(connection, m, view, s.bytes)
    if (!this.#open.add(watch, s.access.tokenOf(connection))) return this.#refuse(connection, m.watchId, 'overloaded')
    const futureEntries = s.rules.journalUser === undefined ? 0 : MAX_FUTURE_ENTRIES
    // A member has every committed entry, so this client has seen writes that the rollback has undone.
    if (s.role.meta.isRolledBack === true && !s.role.isStandby && m.from > s.log.nextIndex + futureEntries)
      return this.#end(watch, 'compacted', s.log.nextIndex)
    s.scheduler.activate(this)
    if (m.from > 0 && !s.access.asks(connection)) this.#beginAt(watch, m.from)
    else if (s.role.isStandby) this.#beginAsStandby(watch)
    // Starting a watch determines the current position and the token's permissions. Like a read, this needs a lease
    // that is valid after the request arrived, or a ping round.
    else if (this.#lease.valid(s.step.now)) this.#begin(watch)
    else this.#ping.join((outcome) => this.#onRound(watch, outcome))
  }

  /** F4: tokens count as the standby knows them, but an unknown one may have been created a moment ago. */
  #beginAsStandby(watch: Watch): void {
    const { access, lag, role } = this.#s
    if (access.permitOf(watch.connection).refusal?.why !== 'unknown') return this.#begin(watch)
    lag.afterCatchUp(() => this.#onRound(watch, role.isStandby ? 'confirmed' : 'refused'))
  }

  #onRound(watch: Watch, outcome: PingOutcome): void {
    if (this.#open.get(watch.connection, watch.watchId) !== watch) return
    if (outcome === 'confirmed') this.#begin(watch)
    else this.#end(watch, 'moved', 0)
  }

  /**
   * Starts the watch, after this replica has confirmed that its epoch is still current. The replica's log then contains
   * every acknowledged operation.
   */
  #begin(watch: Watch): void {
    if (this.#endIfDenied(watch)) return
    const filter = this.#payloadFilterOf(watch)
    if (filter !== undefined) watch.restrict(filter)
    this.#beginAt(watch, watch.from > 0 ? watch.from : this.#s.log.nextIndex)
  }

  /** Ends the watches whose tokens are no longer valid, or whose users have lost the permission. */
  recheck(): void {
    const { access } = this.#s
    for (const connection of this.#open.connections) {
      const { refusal, allowed } = access.permitOf(connection)
      if (refusal !== undefined || allowed?.ranges !== undefined) this.recheckOf(connection)
    }
  }

  /** Like `recheck`, for one caller that may have presented a different token. */
  recheckOf(connection: ConnectionId): void {
    for (const watch of this.#open.of(connection)) {
      if (this.#endIfDenied(watch)) continue
      // The watcher asks again, and gets the filter of its present token.
      if (watch.isRestricted || this.#payloadFilterOf(watch) !== undefined) this.#end(watch, 'moved', 0)
    }
  }

  #payloadFilterOf({ connection, stream }: Watch): PayloadFilter | undefined {
    const { allowed } = this.#s.access.permitOf(connection)
    return allowed && this.#s.rules.payloadFilterOf?.(stream, allowed)
  }

  #endIfDenied(watch: Watch): boolean {
    const { access, rules } = this.#s
    const { commitIndex } = this.#s.role
    const { stream, exact, topic, encodedView } = watch
    const { refusal, allowed, dep } = access.permitOf(watch.connection)
    const denied =
      refusal ?? (allowed === undefined ? undefined : refusalOfWatch(rules, stream, exact, topic, allowed, encodedView))
    if (denied === undefined) return false
    // A denial that depends on an uncommitted entry may be undone, so the watcher is told to ask again.
    this.#end(watch, dep > commitIndex ? 'moved' : 'denied', 0)
    return true
  }

  #beginAt(watch: Watch, from: Index): void {
    const { undelivered, end } = this.#log
    watch.from = from
    watch.isFromNow = from >= this.#s.log.nextIndex
    undelivered.watchedFrom = Math.min(undelivered.watchedFrom, end)
    this.#ahead.add(watch)
    this.#hasNew = true
  }

  onUnwatch(connection: ConnectionId, m: UnwatchMessage): void {
    this.#drop(connection, m.watchId)
  }

  onCredit(connection: ConnectionId, m: CreditMessage): void {
    const watch = this.#open.get(connection, m.watchId)
    // The watch has ended in the meantime.
    if (watch === undefined) return
    watch.credit = Math.min(watch.credit + m.bytes, MAX_WATCH_WINDOW_BYTES)
    const consumed = Math.min(m.bytes, watch.underWay)
    watch.underWay -= consumed
    this.#underWay -= consumed
    if (watch.isBlocked && watch.credit > 0) this.#unblock(watch)
    // Any other watcher gets a progress notification when it becomes live.
    if (m.bytes === 0 && this.#live.watches.has(watch))
      this.#wantProgress.set(watch, this.#wantProgress.get(watch) ?? 0)
  }

  clientGone(connection: ConnectionId): void {
    for (const watch of this.#open.of(connection)) this.#drop(connection, watch.watchId)
  }

  /** Whether there are changes to deliver after this turn's messages have been sent. */
  get hasChangesToSend(): boolean {
    if (this.#open.size === 0 || this.#right.waits || this.#awaitsDisk || this.#pausedUntil > 0) return false
    if (this.#lagging.hasWork || this.#hasNew || this.#stoppedEarly || this.#mayRelease) return true
    return this.#s.role.commitIndex > this.#headIndex || this.#wantProgress.size > 0
  }

  /** Delivers a bounded part of the committed changes. All pending entries must have been applied. */
  sendChanges(): void {
    if (!this.hasChangesToSend || !this.#right.take()) return
    if (this.#mayRelease) for (const watch of this.#held) this.#unblock(watch)
    this.#sent = 0
    this.#advance()
    if (!this.#stoppedEarly && this.#sent > WATCHES.fleet) this.#pause()
    if (this.#awaitsDisk) return
    this.#meet()
    this.#meter.left = WATCHES.stepWork
    this.#lagging.run(this.#live.at, this.#meter)
    if (this.#open.size > 0 && !this.#hasNew) this.#deliveredTo(this.#live.at)
    // A watch's first change may be gigabytes away, and a client that hears nothing moves to another replica.
    for (const watch of this.#unanswered) this.#send(watch, NOTHING, 0, watch.at)
    for (const [watch, index] of this.#wantProgress)
      if (index < this.#headIndex && this.#wantProgress.delete(watch)) this.#notify(watch)
    if (this.#live.at - this.#progressFrom > WATCHES.progressEveryBytes) this.#sendProgress()
  }

  #deliveredTo(position: Position): void {
    if (this.#joining.size === 0) this.#log.undelivered.watchedFrom = position
    this.#log.releaseUndelivered(Math.min(position, this.#lagging.oldest))
  }

  /** Renewals go first: after a delivery to a fleet, input has the process to itself, and the next changes accumulate. */
  #pause(): void {
    const clients = Math.min(this.#sent, this.#open.connections.length)
    if (clients > WATCHES.fleet)
      this.#pausedUntil = this.#s.step.now + Math.min(clients * WATCHES.pausePerClientMs, WATCHES.maxPauseMs)
  }

  get isActive(): boolean {
    return this.#open.size > 0 || this.#right.hasRound
  }

  get wakeAt(): Millis {
    if (this.#open.size === 0) return Infinity
    return Math.min(
      this.#progressDueAt,
      this.#right.wakeAt,
      this.#pausedUntil || Infinity,
      this.deferred.dueAt,
      this.#batches.dueAt,
    )
  }

  get #progressDueAt(): Millis {
    return this.#live.watches.size > 0 && this.#live.at > this.#progressFrom
      ? this.#progressAt + WATCHES.progressEveryMs
      : Infinity
  }

  tick(): void {
    if (this.#open.size === 0) return
    const { now } = this.#s.step
    if (now >= this.#pausedUntil) this.#pausedUntil = 0
    this.deferred.tick(now)
    this.#batches.tick(now)
    if (now >= this.#progressDueAt) this.#sendProgress()
    if (this.#isFine) this.#fineAt = now
    else if (now - this.#fineAt > WATCHES.timeoutMs) this.#endAll()
  }

  /**
   * Called after each step. A replica whose state is being replaced, or that has been removed from the group, delivers
   * nothing.
   */
  settle(): void {
    if (this.#open.size > 0 && (this.#s.role.reloading || this.#s.state.stateless || this.#isLeftOut())) this.#endAll()
    if (!this.#s.role.running || !this.hasChangesToSend) this.#right.drop()
  }

  get #isFine(): boolean {
    const { role, step } = this.#s
    if (role.isStandby) return true
    return role.running && (this.#lease.holds(step.now) || this.#reporter.unanswered <= WATCHES.maxUnanswered)
  }

  #mayServe(): boolean {
    const s = this.#s
    if (s.role.isStandby) return !s.role.reloading && !s.state.stateless
    // Only ticks move `#fineAt`, and with long leases they are seconds apart.
    const stuck = this.#open.size > 0 && s.step.now - this.#fineAt > WATCHES.timeoutMs && !this.#isFine
    const cutOff = !this.#lease.valid(s.step.now) && this.#reporter.unanswered > WATCHES.maxUnanswered
    return s.role.activated && !s.role.reloading && !s.state.stateless && !this.#isLeftOut() && !stuck && !cutOff
  }

  #isLeftOut(): boolean {
    const s = this.#s
    return !s.role.isStandby && (s.role.configuration?.epoch ?? 0) > s.role.meta.epoch
  }

  get #mayRelease(): boolean {
    return this.#held.size > 0 && this.#underWay < MAX_WATCH_BYTES_UNDER_WAY
  }

  /** Scans the newly committed changes, and notifies the live watchers. */
  #advance(): void {
    const log = this.#log
    const live = this.#live
    const { commitIndex } = this.#s.role
    // More changes arrived at once than the journal retains.
    if (live.at < log.watchStart) for (const watch of live.watches) this.#compacted(watch)
    if (live.watches.size === 0) {
      const head = log.seek(commitIndex)
      if (head === undefined) return this.#awaitDisk(log.watchStartOf(commitIndex))
      this.#progressFrom = live.at = head
    }
    this.#meter.left = WATCHES.stepWork
    for (;;) {
      if (!log.isLoaded(live.at)) return this.#awaitDisk(live.at)
      this.#headIndex = this.#indexAt(live.at)
      this.#stoppedEarly = this.#headIndex < commitIndex
      if (!this.#stoppedEarly || this.#meter.left <= 0) return
      this.#headIndex = this.#read(live, log.end)
    }
  }

  #awaitDisk(position: Position): void {
    this.#awaitsDisk = this.#stoppedEarly = true
    this.#s.recovered.journalIo.whenLoaded(position, () => (this.#awaitsDisk = false))
  }

  /** Advances a scan within its block, sends what it finds, and returns the first index that it has not completed. */
  #read(scan: Scan, to: Position): Index {
    const from = scan.at
    const deliveries = scan.read(this.#log.blockAt(from), to, this.#s.role.commitIndex, this.#meter)
    const next = this.#indexAt(scan.at)
    for (const { watches, changes } of deliveries) {
      if (typeof changes === 'number') {
        for (const watch of watches) this.#end(watch, 'compacted', changes + 1)
        continue
      }
      for (const watch of watches) {
        if (scan === this.#live) this.#announceEndOf(next, watch)
        if (!this.#maySend(watch)) this.#block(watch, from)
        else if (scan === this.#live) this.#send(watch, changes, next, scan.at, watches.size)
        else if (watches.size === scan.watches.size || watch.stream !== 0) this.#send(watch, changes, next, scan.at)
        else {
          this.#countAsSent(watch, changes, scan.at)
          this.#batches.add(this.#s.step.now, watch, changes, next)
        }
      }
    }
    return next
  }

  #indexAt(position: Position): Index {
    return Math.min(this.#s.role.commitIndex, position === this.#log.end ? Infinity : this.#log.indexAt(position))
  }

  /** Starts the watches whose first index the live scan has reached. */
  #meet(): void {
    this.#meter.left = WATCHES.stepWork
    for (const watch of this.#ahead) {
      if (this.#headIndex < watch.from) continue
      if (this.#meter.left <= 0) break
      this.#ahead.delete(watch)
      if (watch.from < (watch.isFromNow ? this.#log.undelivered.floor : this.#log.floor)) this.#compacted(watch)
      // A scan that has stopped early may be in the middle of the watch's first entry.
      else if (watch.from === this.#headIndex && !this.#stoppedEarly) this.#goLive(watch)
      else {
        this.#meter.left -= WATCHES.messageWork
        this.#unanswered.add(watch)
        if (watch.isFromNow) this.#joining.add(watch)
        this.#lagging.start(watch)
      }
    }
    this.#hasNew = this.#meter.left <= 0
  }

  #maySend(watch: Watch): boolean {
    if (watch.credit <= 0) return false
    // A watcher acknowledges consumed bytes only in units of WATCH_CREDIT_BYTES. A watcher with less than one unit in
    // flight must therefore always be served, or it would wait forever.
    return watch.underWay < WATCH_CREDIT_BYTES || this.#underWay < MAX_WATCH_BYTES_UNDER_WAY
  }

  #send(watch: Watch, changes: Ops, next: Index, at: Position, watchers = 1): void {
    this.#countAsSent(watch, changes, at)
    this.#batches.release(watch)
    this.deferred.offer(this.#s.step.now, watch, changes, next, watchers)
  }

  #countAsSent(watch: Watch, changes: Ops, at: Position): void {
    const bytes = changes.end - changes.start
    this.#sent++
    watch.credit -= bytes
    watch.underWay += bytes
    watch.at = at
    this.#underWay += bytes
    this.#meter.left -= WATCHES.messageWork + bytes
    this.#unanswered.delete(watch)
  }

  /** Sends a progress notification to a live watcher. */
  #notify(watch: Watch): void {
    this.#send(watch, NOTHING, this.#headIndex, this.#live.at)
  }

  #goLive(watch: Watch): void {
    this.#lagging.delete(watch)
    this.#joining.delete(watch)
    this.#live.add(watch)
    this.#notify(watch)
    this.#announceEndOf(this.#headIndex, watch)
  }

  /**
   * A watcher with a view may withhold an entry until it is complete. If the scan may be within that entry, the watcher
   * must hear of its end, even if none of its further changes match.
   */
  #announceEndOf(index: Index, watch: Watch): void {
    if (watch.view !== undefined && index < this.#s.role.commitIndex) this.#wantProgress.set(watch, index)
  }

  #leaveScan(watch: Watch): void {
    this.#live.delete(watch)
    this.#lagging.delete(watch)
    this.#joining.delete(watch)
    this.#wantProgress.delete(watch)
  }

  /**
   * Pauses delivery to a watcher until it acknowledges consumed bytes. If the limit for all watchers together was
   * reached, delivery resumes when other watchers acknowledge theirs.
   */
  #block(watch: Watch, at: Position): void {
    this.#batches.release(watch)
    this.#leaveScan(watch)
    watch.at = at
    watch.isBlocked = true
    if (watch.credit > 0) this.#held.add(watch)
  }

  #unblock(watch: Watch): void {
    watch.isBlocked = false
    this.#held.delete(watch)
    this.#lagging.add(watch, watch.at)
  }

  /** Sends progress notifications to the watchers that have had no recent changes. */
  #sendProgress(): void {
    for (const watch of this.#live.watches) if (watch.at < this.#live.at) this.#notify(watch)
    this.#progressAt = this.#s.step.now
    this.#progressFrom = this.#live.at
  }

  #compacted(watch: Watch): void {
    this.#end(watch, 'compacted', this.#log.floor)
  }

  #endAll(): void {
    // The next replica may no longer have the changes that were scanned for these watchers without a match.
    this.#sendProgress()
    for (const watch of this.#open.connections.flatMap((each) => this.#open.of(each))) this.#end(watch, 'moved', 0)
  }

  #end(watch: Watch, reason: WatchEndReason, floor: Index): void {
    const { connection, watchId } = watch
    this.#batches.release(watch)
    this.deferred.release(watch)
    this.#drop(connection, watchId)
    this.#s.step.reply(connection, { kind: 'watchEnd', watchId, epoch: this.#s.role.meta.epoch, reason, floor })
  }

  #refuse(connection: ConnectionId, watchId: number, reason: WatchEndReason): void {
    this.#s.step.reply(connection, { kind: 'watchEnd', watchId, epoch: this.#s.role.meta.epoch, reason, floor: 0 })
  }

  #drop(connection: ConnectionId, watchId: number): void {
    const watch = this.#open.get(connection, watchId)
    if (watch === undefined) return
    this.#open.delete(watch)
    this.#batches.discard(watch)
    this.deferred.discard(watch)
    this.#leaveScan(watch)
    this.#unanswered.delete(watch)
    this.#ahead.delete(watch)
    this.#held.delete(watch)
    this.#underWay -= watch.underWay
    if (this.#open.size === 0) this.#deliveredTo(Infinity)
  }
}
