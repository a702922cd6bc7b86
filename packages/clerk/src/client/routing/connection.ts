// The state machine that decides to which members a clerk is connected (PROTOCOL 6, rule K2).
//
//   starting, all → home     the clerk is quiet, or it can wait and a first member answers
//   home → moving            a renewal is late
//   moving → home            the home or the next member answers, whichever is first
//   home, moving → home      the home fails or sends the clerk away
//   home, moving → all       the clerk is busy or stalls, a reply is too late, or every member has been tried
import type { Configuration, Millis, NodeId, ReplicaToClient } from '@coppice/protocol'
import type { ClerkPorts } from '../api.ts'
import type { Members, ReplicaLink } from './members.ts'
import type { Pace } from './pace.ts'
import { TIMINGS } from './timings.ts'

type State =
  /** Like `all`, but slow calls do not prolong it, so that a new fleet soon has one connection for each client. */
  | { readonly kind: 'starting' }
  /** Connected to all members, so that a failover needs no time for connecting. */
  | { readonly kind: 'all'; readonly until: Millis }
  | { readonly kind: 'home'; readonly home: Home }
  | { readonly kind: 'moving'; readonly home: Home; readonly next: NodeId }
  | { readonly kind: 'closed' }

/** The member to which a quiet clerk stays connected. */
interface Home {
  readonly id: NodeId
  /** The wait before dialling the next home. The member assigns it, so that its clients do not all dial at once. */
  delayMs: Millis
  /** The link on which the member was told that it is the home. */
  attached?: { readonly link: ReplicaLink; readonly at: Millis }
  /** Set while the clerk is also connected to the primary. */
  primaryUntil?: Millis | undefined
}

/** The parts of a clerk that its connection uses. */
export interface ClerkView extends Pick<ClerkPorts, 'clock' | 'random' | 'onlyAt' | 'isCrowded'> {
  /** The clerk's zone; '' for none. */
  readonly zone: string
  readonly pace: Pace
  /** Whether no call, request or watch waits for a server. */
  readonly isIdle: () => boolean
  /** The member that serves the watches, if there are any. */
  readonly watchedAt: () => NodeId | undefined
}

interface ConnectionPorts extends ClerkView {
  readonly members: Members
  /** A replica's own clerk calls for many clients, so it has no home unless it has `onlyAt`. */
  readonly isServer: boolean
  readonly configuration: () => Configuration | undefined
  /** Called when the result of `select` has changed. New connections wait for `delayMs`. */
  readonly onChange: (delayMs?: Millis) => void
}

export class Connection {
  readonly #ports: ConnectionPorts
  #state: State = { kind: 'starting' }
  /** The members that have failed since the last settled home. */
  readonly #failed = new Set<NodeId>()
  /** Whether a call since the clerk was last idle can be served only by the primary itself. */
  #needsPrimary = false
  /** For how long the clerk has waited for a server's reply. */
  #waitedMs: Millis = 0
  /** Whether it has dialled another member during that wait. */
  #hasMoved = false
  #cancelReview: (() => void) | undefined

  constructor(ports: ConnectionPorts) {
    this.#ports = ports
  }

  get home(): Home | undefined {
    return 'home' in this.#state ? this.#state.home : undefined
  }

  get isSettled(): boolean {
    return this.#ports.clock.now() - (this.home?.attached?.at ?? Infinity) >= TIMINGS.settledMs
  }

  /** Whether to await a slow handshake. A new attempt would go to the end of the server's queue. */
  get isPatient(): boolean {
    const { canWait, renewalMs } = this.#ports.pace
    return canWait || (this.home !== undefined && renewalMs >= TIMINGS.renewalMs.patient)
  }

  /** The home, if it is connected and only renewals are to be sent. */
  get forwarder() {
    const member = this.homeMember
    return !this.#needsPrimary && member?.link?.open === true ? member : undefined
  }

  get homeMember() {
    return this.#ports.members.get(this.home?.id ?? '')
  }

  /** The servers to connect to, out of `all`. */
  select(all: ReadonlySet<NodeId>, primary: NodeId): ReadonlySet<NodeId> {
    const state = this.#state
    if (!('home' in state)) return all
    const { id, primaryUntil } = state.home
    return new Set([id, state.kind === 'moving' ? state.next : id, primaryUntil === undefined ? id : primary])
  }

  onOpen(id: NodeId): void {
    const { clock, configuration, members, pace } = this.#ports
    const isSearching = this.#state.kind === 'all' && clock.now() >= this.#state.until && !this.#needsPrimary
    const isFirst = [...members.all()].every((other) => other.id === id || other.link?.open !== true)
    if (pace.canWait && isSearching && isFirst && configuration()!.members.includes(id)) this.#enterHome(id)
    else this.attach()
  }

  /** Tells the home that it is the home. Called after each change of state. */
  attach(): void {
    const { clock, configuration, members, pace } = this.#ports
    const state = this.#state
    if (state.kind === 'moving' && members.get(state.next)?.link?.open === true) return this.#enterHome(state.next)
    const [home, link] = [this.home!, this.homeMember?.link]
    if (link?.open !== true || link === home.attached?.link) return
    home.attached = { link, at: clock.now() }
    link.send({ kind: 'attach', epoch: configuration()!.epoch })
    // However long the connection has taken, the new home gets time to answer.
    this.#waitedMs = pace.canWait ? 0 : Math.min(this.#waitedMs, TIMINGS.ofRenewal.move * pace.renewalMs)
  }

  onCall(needsPrimary: boolean): void {
    if (needsPrimary) this.needPrimary()
    const { home } = this
    if (home === undefined || (!needsPrimary && this.homeMember?.address === this.#ports.onlyAt)) return
    const near = this.#inZone(this.#ports.configuration()!.members)
    if (this.#ports.pace.isBusy || (near.length > 0 && !near.includes(home.id))) this.#enterAll(0)
  }

  /** Connecting takes several turns of the event loop. If those are long, the clerk needs its connections in advance. */
  onRenewal(timeoutMs: Millis, suspends: boolean): void {
    const { clock, isCrowded, onlyAt, pace } = this.#ports
    pace.onRenewal(timeoutMs, suspends)
    // In a crowded process, connections are what makes the turns long.
    if (onlyAt !== undefined || isCrowded?.() === true) return
    const stalledAt = clock.now() + TIMINGS.ofRenewal.stall * timeoutMs
    clock.after(TIMINGS.stallProbeMs, () => clock.now() >= stalledAt && this.#enterAll(TIMINGS.lingerMs))
  }

  needPrimary(forMs: Millis = TIMINGS.lingerMs): void {
    this.#needsPrimary = true
    const { home } = this
    if (home === undefined) return
    const before = home.primaryUntil
    home.primaryUntil = Math.max(before ?? 0, this.#ports.clock.now() + forMs)
    if (before === undefined) this.#ports.onChange()
  }

  onMessage(from: NodeId, message: Extract<ReplicaToClient, { kind: 'attached' | 'moveTo' }>): void {
    if (from !== this.home?.id) return
    if (message.kind === 'attached') this.home.delayMs = message.delayMs
    else this.leaveHome(message.member)
  }

  /** `before` are the members of the previous configuration. */
  onConfiguration({ members }: Configuration, before: readonly NodeId[]): void {
    const local = before.length === 0 ? this.#localOf(members) : undefined
    if (local !== undefined) {
      this.#state = { kind: 'home', home: { id: local, delayMs: 0 } }
      if (this.#needsPrimary) this.needPrimary()
    }
    const { home } = this
    if (home === undefined) return
    if (members[0] !== before[0] && !this.#needsPrimary) home.primaryUntil = undefined
    if (!members.includes(home.id)) this.leaveHome()
  }

  /** Called when a link has failed. */
  onLost(id: NodeId): void {
    const state = this.#state
    if (!('home' in state)) return
    if (id === state.home.id) return this.leaveHome()
    if (this.#needsPrimary) return this.connectToAll()
    if (state.kind === 'moving' && id === state.next) return this.#enterMoving(state.home, id)
    state.home.primaryUntil = undefined
    this.#ports.onChange()
  }

  onProgress(): void {
    this.#waitedMs = 0
    this.#hasMoved = false
    if (this.#state.kind === 'moving') this.#enter({ kind: 'home', home: this.#state.home })
  }

  onIdle(): void {
    this.#needsPrimary = false
    this.onProgress()
    this.#reviewLater()
  }

  /** Called every `tickMs` while the clerk waits for something, `lateMs` late. */
  tick(tickMs: Millis, lateMs: Millis, silenceMs: Millis): void {
    const state = this.#state
    if ('home' in state && !this.#awaitsServer) return
    const { canWait, isActive, renewalMs } = this.#ports.pace
    const { all, move } = TIMINGS.ofRenewal
    // A stall of this process is no sign of a failed server, but it does bring the deadline of a renewal closer.
    // In a crowded process, dialling would prolong the stall.
    if (this.#ports.isCrowded?.() === true) lateMs = 0
    this.#waitedMs += isActive ? tickMs : tickMs + lateMs
    if (canWait && 'home' in state) return this.#tryOneMore(state.home, this.#waitedMs / renewalMs)
    if (this.#waitedMs >= (isActive ? TIMINGS.ofSilence.all * silenceMs : all * renewalMs)) this.connectToAll()
    // A new home is slow whenever a fleet moves, and moving again would add to that.
    else if (this.#waitedMs >= move * renewalMs && state.kind === 'home' && this.isSettled)
      this.#enterMoving(state.home, state.home.id)
  }

  /** Gives the home up. `named` may be a member of an epoch that the clerk does not know yet. */
  leaveHome(named: NodeId = ''): void {
    const [state, { id, delayMs }] = [this.#state, this.home!]
    const next = state.kind === 'moving' && named === '' ? state.next : this.#successorOf(id, named)
    if (next === undefined) this.#enterAll(0)
    else this.#enterHome(next, delayMs)
  }

  /** Called when the clerk's connections have not served it in time. */
  connectToAll(): void {
    this.#enterAll(this.#ports.pace.isActive && this.#state.kind !== 'starting' ? TIMINGS.lingerMs : 0)
  }

  close(): void {
    this.#state = { kind: 'closed' }
    this.#cancelReview?.()
  }

  /** Whether the wait of a clerk with a home is due to a server. If it is due to this process, dialling would prolong it. */
  get #awaitsServer(): boolean {
    const link = this.homeMember?.link
    if (link === undefined || (link.isLocal === true && !this.#needsPrimary)) return false
    return [...this.#ports.members.all()].every((member) => member.link?.isQueued !== true)
  }

  /** A clerk that can wait dials one further member at a time. `part` of its renewal's timeout has passed. */
  #tryOneMore(home: Home, part: number): void {
    const { again, all, move } = TIMINGS.ofRenewal
    const isConnected = home.attached !== undefined
    if (part < (isConnected ? (this.#hasMoved ? again : move) : all)) return
    if (this.#state.kind === 'moving') {
      const untried = this.#ports.configuration()!.members.filter((id) => !this.#failed.has(id))
      if (!isConnected && untried.length > 1) this.connectToAll()
      return
    }
    const next = this.#successorOf(home.id)
    if (next === undefined) return this.isSettled ? this.connectToAll() : undefined
    this.#hasMoved = true
    this.#enter({ kind: 'moving', home, next })
  }

  #enter(state: State, delayMs = 0): void {
    this.#state = state
    this.#ports.onChange(delayMs)
    this.#reviewLater()
  }

  #enterHome(id: NodeId, delayMs = 0): void {
    this.#enter({ kind: 'home', home: { id, delayMs: 0 } }, delayMs)
  }

  #enterMoving(home: Home, failed: NodeId): void {
    const next = this.#successorOf(failed)
    if (next === undefined) this.#enterAll(0)
    else this.#enter({ kind: 'moving', home, next })
  }

  #enterAll(forMs: Millis): void {
    const state = this.#state
    const until = Math.max(state.kind === 'all' ? state.until : 0, this.#ports.clock.now() + forMs)
    if ('home' in state) {
      this.#failed.clear()
      this.#enter({ kind: 'all', until })
      this.#ports.members.hurry()
    } else if (state.kind !== 'closed' && forMs > 0) this.#state = { kind: 'all', until }
  }

  /** A member that has not failed lately. There is none while the application is waiting. */
  #successorOf(failed: NodeId, named: NodeId = ''): NodeId | undefined {
    const { configuration, onlyAt, pace } = this.#ports
    if (pace.isActive || this.#needsPrimary || onlyAt !== undefined) return undefined
    if (this.#state.kind === 'home' && this.isSettled) this.#failed.clear()
    this.#failed.add(failed)
    const { members, servers } = configuration()!
    const ids = servers.map(({ id }) => id).filter((id) => id === named || members.includes(id))
    return this.#choose(
      ids.filter((id) => !this.#failed.has(id)),
      named,
    )
  }

  /** Takes one of the candidates, in the clerk's zone if possible. */
  #choose(candidates: readonly NodeId[], preferred: NodeId = ''): NodeId | undefined {
    const near = this.#inZone(candidates)
    const ids = near.length > 0 ? near : candidates
    return ids.includes(preferred) ? preferred : ids[Math.floor(this.#ports.random() * ids.length)]
  }

  #inZone(ids: readonly NodeId[]): NodeId[] {
    const { configuration, zone } = this.#ports
    return ids.filter((id) => configuration()!.servers.some((s) => s.id === id && s.zone === zone))
  }

  #localOf(ids: readonly NodeId[]): NodeId | undefined {
    const { configuration, onlyAt } = this.#ports
    return configuration()!.servers.find(({ id, address }) => address === onlyAt && ids.includes(id))?.id
  }

  #reviewLater(): void {
    const { clock, isServer, onlyAt, pace } = this.#ports
    const hasSurplus =
      this.home === undefined ? !isServer || onlyAt !== undefined : Number.isFinite(this.home.primaryUntil)
    if (!hasSurplus || pace.isActive || this.#state.kind === 'closed') return
    this.#cancelReview ??= clock.after(TIMINGS.reviewMs, () => {
      this.#cancelReview = undefined
      if (this.#ports.isIdle()) this.#closeSurplus()
      this.#reviewLater()
    })
  }

  #closeSurplus(): void {
    const { clock, configuration, members, onChange, pace, watchedAt } = this.#ports
    const [state, now] = [this.#state, clock.now()]
    if ('home' in state) {
      if (now < (state.home.primaryUntil ?? Infinity)) return
      state.home.primaryUntil = undefined
      this.onIdle()
      return onChange()
    }
    const open = configuration()?.members.filter((id) => members.get(id)?.link?.open === true) ?? []
    if (open.length === 0 || pace.quietMs === 0 || (state.kind === 'all' && now < state.until)) return
    this.onIdle()
    this.#enterHome(this.#localOf(open) ?? this.#choose(open, watchedAt())!)
  }
}
