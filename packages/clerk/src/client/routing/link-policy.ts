// Decides to which members a clerk is connected (PROTOCOL 6, rule K2). A wide clerk is connected to all of them, so that
// it spends no time on connecting during a failover. A narrow one is connected to its home, and for a while after a
// write also to the primary. A clerk narrows when it is quiet, and widens when it is busy or its home is not enough.
import type { Configuration, Millis, NodeId, ReplicaToClient } from '@coppice/protocol'
import { Home, type HomePorts } from './home.js'
import type { Member, Members } from './members.js'
import { type Pace, QUIET_AFTER_MS } from './pace.js'

/**
 * A further connection outlasts the call that needed it by this long. Occasional writes then share one, and a fleet whose
 * calls are slow does not slow itself down further by dialling again for each call.
 */
const LINGER_MS = 20_000
/** The interval at which a clerk with further connections checks whether it still needs them. */
const REVIEW_MS = QUIET_AFTER_MS + 100
/** The parts of a renewal's timeout after which the clerk tries another member, and then all servers. */
const MOVE_PART = 0.4
const WIDEN_PART = 0.7
/** With a shorter timeout, the part after WIDEN_PART is too short to rely on it if a new home does not answer. */
const MIN_PATIENT_TIMEOUT_MS = 5_500
/** The part of silenceMs after which an application's call makes the clerk try all servers. */
const CALL_PART = 1 / 4

interface LinkPolicyPorts extends HomePorts {
  readonly pace: Pace
  readonly members: Members
  /** The address of a replica in this process, which is the clerk's home from the start. */
  readonly onlyAt?: string | undefined
  /** A replica's own clerk calls for many clients, so it stays wide unless it has `onlyAt`. */
  readonly isServer: boolean
  readonly configuration: () => Configuration | undefined
  readonly isIdle: () => boolean
  readonly watchedAt: () => NodeId | undefined
  /** Called when the result of `select` has changed. New connections wait for `delayMs`. */
  readonly onChange: (delayMs?: Millis) => void
}

export class LinkPolicy {
  readonly home: Home
  readonly #ports: LinkPolicyPorts
  /** Whether a call since the clerk was last idle can be served only by the primary itself. */
  #needsPrimary = false
  /** Set while a narrow clerk is also connected to the primary. */
  #primaryUntil: Millis | undefined
  /** The time until which the clerk stays wide. Undefined during its start, so that a new fleet narrows soon. */
  #wideUntil: Millis | undefined
  /** The wait for a reply, in the nominal time of ticks, so that a stall of this process does not count. */
  #waitedMs: Millis = 0
  #cancelReview: (() => void) | undefined
  #isClosed = false

  constructor(ports: LinkPolicyPorts) {
    this.#ports = ports
    this.home = new Home(ports)
  }

  get isNarrow(): boolean {
    return this.home.id !== ''
  }

  /** Whether to await a slow handshake. A new attempt would go to the end of the server's queue. */
  get isPatient(): boolean {
    return this.isNarrow && this.#ports.pace.renewalMs >= MIN_PATIENT_TIMEOUT_MS
  }

  /** The home, if it is connected and only renewals are to be sent. */
  get forwarder(): Member | undefined {
    const member = this.#homeMember
    return !this.#needsPrimary && member?.link?.open === true ? member : undefined
  }

  /** The servers to connect to. `all` are those of a wide clerk. */
  select(all: ReadonlySet<NodeId>, primary: NodeId): ReadonlySet<NodeId> {
    if (!this.isNarrow) return all
    return new Set(this.#primaryUntil === undefined ? [this.home.id] : [this.home.id, primary])
  }

  /** Called when a link has opened, or another one has become that of the home. */
  attach(): void {
    const member = this.#homeMember
    if (member === undefined || !this.home.attach(member, this.#ports.configuration()!.epoch)) return
    // However long the connection has taken, the new home gets time to answer.
    this.#waitedMs = Math.min(this.#waitedMs, MOVE_PART * this.#ports.pace.renewalMs)
  }

  onCall(needsPrimary: boolean): void {
    if (needsPrimary) this.needPrimary()
    if (!this.isNarrow || (!needsPrimary && this.#homeMember?.address === this.#ports.onlyAt)) return
    const { configuration, pace, zone } = this.#ports
    const { members, servers } = configuration()!
    const near = servers.filter((s) => s.zone === zone && members.includes(s.id))
    if (pace.isBusy || (near.length > 0 && near.every(({ id }) => id !== this.home.id))) this.#leaveHome()
  }

  needPrimary(forMs = LINGER_MS): void {
    this.#needsPrimary = true
    if (!this.isNarrow) return
    const before = this.#primaryUntil
    this.#primaryUntil = Math.max(before ?? 0, this.#ports.clock.now() + forMs)
    if (before === undefined) this.#ports.onChange()
  }

  onMessage({ id }: Member, message: Extract<ReplicaToClient, { kind: 'attached' | 'moveTo' }>): void {
    if (id !== this.home.id) return
    if (message.kind === 'attached') this.home.delayMs = message.delayMs
    else this.move(message.member)
  }

  /** `before` are the members of the previous configuration. */
  onConfiguration(configuration: Configuration, before: readonly NodeId[]): void {
    const { members } = configuration
    if (before.length === 0 && this.#chooseLocal(configuration, members) && this.#needsPrimary) this.needPrimary()
    if (members[0] !== before[0] && !this.#needsPrimary) this.#primaryUntil = undefined
    if (this.isNarrow && !members.includes(this.home.id)) this.move()
  }

  /** Called when a link has failed. */
  onLost({ id }: Member): void {
    if (!this.isNarrow) return
    if (id === this.home.id) return this.move()
    if (this.#needsPrimary) return this.widen()
    this.#primaryUntil = undefined
    this.#ports.onChange()
  }

  onProgress(): void {
    this.#waitedMs = 0
  }

  onIdle(): void {
    this.#waitedMs = 0
    this.#needsPrimary = false
    this.#reviewLater()
  }

  /** Called every `tickMs` while the clerk waits for something. */
  tick(tickMs: Millis, silenceMs: Millis): void {
    if (this.isNarrow && !this.#awaitsServer) return
    const { isActive, renewalMs } = this.#ports.pace
    this.#waitedMs += tickMs
    if (this.#waitedMs >= (isActive ? CALL_PART * silenceMs : WIDEN_PART * renewalMs)) this.widen()
    // A new home is slow whenever a fleet moves, and moving again would add to that.
    else if (this.#waitedMs >= MOVE_PART * renewalMs && this.home.isSettled) this.move()
  }

  /** Leaves the home for another member. Widens if the application is waiting, or if all members have been tried. */
  move(named?: NodeId): void {
    const { configuration, onChange, pace } = this.#ports
    if (pace.isActive || this.#needsPrimary || this.#ports.onlyAt !== undefined) return this.#leaveHome()
    const { delayMs } = this.home
    this.#primaryUntil = undefined
    this.home.replace(configuration()!, named)
    onChange(this.isNarrow ? delayMs : 0)
    this.#reviewLater()
  }

  /** Called when the clerk's connections have not served it in time. */
  widen(): void {
    const { clock, pace } = this.#ports
    if (pace.isActive && this.#wideUntil !== undefined) this.#wideUntil = clock.now() + LINGER_MS
    this.#leaveHome()
  }

  close(): void {
    this.#isClosed = true
    this.home.id = ''
    this.#cancelReview?.()
  }

  get #homeMember(): Member | undefined {
    return this.#ports.members.get(this.home.id)
  }

  /** Whether a narrow clerk's wait is due to a server. If it is due to this process, more connections would prolong it. */
  get #awaitsServer(): boolean {
    const link = this.#homeMember?.link
    if (link === undefined || (link.isLocal === true && !this.#needsPrimary)) return false
    return [...this.#ports.members.all()].every((member) => member.link?.isQueued !== true)
  }

  #leaveHome(): void {
    if (!this.isNarrow) return
    this.home.choose(this.#ports.configuration()!, [])
    this.#ports.onChange()
    this.#ports.members.hurry()
    this.#reviewLater()
  }

  #reviewLater(): void {
    const { clock, isServer, onlyAt, pace } = this.#ports
    const hasSurplus = this.isNarrow ? Number.isFinite(this.#primaryUntil) : !isServer || onlyAt !== undefined
    if (!hasSurplus || pace.isActive || this.#isClosed) return
    this.#cancelReview ??= clock.after(REVIEW_MS, () => {
      this.#cancelReview = undefined
      if (this.#ports.isIdle()) this.#closeSurplus()
      this.#reviewLater()
    })
  }

  #closeSurplus(): void {
    const { clock, members, onChange, pace, watchedAt } = this.#ports
    const configuration = this.#ports.configuration()
    if (configuration === undefined) return
    const keptUntil = this.isNarrow ? (this.#primaryUntil ?? Infinity) : (this.#wideUntil ?? 0)
    if (clock.now() < keptUntil || (!this.isNarrow && pace.quietMs === 0)) return
    const open = configuration.members.filter((id) => members.get(id)?.link?.open === true)
    if (!this.isNarrow && !this.#chooseLocal(configuration, open)) this.home.choose(configuration, open, watchedAt())
    this.#primaryUntil = undefined
    this.#wideUntil = 0
    this.onIdle()
    onChange()
  }

  #chooseLocal(configuration: Configuration, ids: readonly NodeId[]): boolean {
    const local = configuration.servers.find(({ id, address }) => address === this.#ports.onlyAt && ids.includes(id))
    if (local === undefined) return false
    this.home.choose(configuration, [local.id], local.id)
    this.#wideUntil = 0
    return true
  }
}
