// When a group changes to a newer version of its machine or its log: the primary asks all members
// what their programs have, and once every one has something newer, one entry makes it the rule
// from there on. A member with an older program does not answer, or names less: then nothing
// changes, and the primary tells whom the group waits for. Before the entry every member may go
// back to its older program.
import type { Millis, NodeId, ReplicaToReplicaControl, Sender } from '@coppice/protocol'
import type { Shared } from '../shared.js'

type Ask = Extract<ReplicaToReplicaControl, { kind: 'askVersions' }>
type Answer = Extract<ReplicaToReplicaControl, { kind: 'versions' }>

/** Between two questions: nobody waits for a newer version. */
const ASK_EVERY_MS = 1_000

/** The log, as a primary writes it. */
export interface SwitchLog {
  /** Appends the entry; the group goes by this version from the next one on. */
  switchTo(version: string): void
}

export class VersionSwitch {
  readonly #s: Shared
  readonly #log: SwitchLog
  #askAt: Millis = -Infinity
  #round = 0
  #askedIn = 0
  /** What members said in this round. */
  readonly #said = new Map<NodeId, readonly string[]>()
  /** Whom the group waited for when that was told last. */
  #told = ''
  /**
   * The leader of the config service compares versions as this program does; an older one would
   * keep new members out after a switch.
   */
  configKnows = false

  constructor(shared: Shared, log: SwitchLog) {
    this.#s = shared
    this.#log = log
  }

  /** Something waits for this format of the log: members are asked at once. */
  need(logFormat: number): void {
    const { versions } = this.#s
    const before = versions.next
    versions.need(logFormat)
    if (versions.next === before) return
    this.#askAt = -Infinity
    this.tick()
  }

  /** Why the group still goes by an older version than something needs, in plain words. */
  get whyNot(): string {
    const { next } = this.#s.versions
    if (next === undefined) return 'this program, or the digest of its state machine, does not support tokens'
    const lacking = this.#lacking(next)
    if (lacking.length === 0) return 'the group is enabling tokens; try again in a moment'
    return `the group cannot keep tokens yet: ${lacking.join(', ')} must be upgraded first, or does not answer`
  }

  get wakeAt(): Millis {
    const s = this.#s
    if (!s.leading || s.versions.next === undefined || !s.running || s.draining) return Infinity
    // Commands wait for the answers, so a new primary asks at once.
    return this.#askedIn === s.meta.epoch || s.now >= s.admitsFrom ? this.#askAt : -Infinity
  }

  tick(): void {
    const s = this.#s
    if (s.now < this.wakeAt) return
    if (this.#round > 0) this.#tellWhoLacksIt()
    this.#askAt = s.now + ASK_EVERY_MS
    this.#askedIn = s.meta.epoch
    this.#round++
    this.#said.clear()
    const { group, epoch } = s.meta
    for (const id of s.members)
      if (id !== s.options.id) s.send(id, { kind: 'askVersions', group, epoch, round: this.#round })
    this.#decide()
  }

  onAsk(from: Sender, { epoch, round }: Ask): void {
    const s = this.#s
    if (epoch !== s.meta.epoch || from.id !== s.primary || !s.isMember(from)) return
    s.send(from.id, { kind: 'versions', group: s.meta.group, epoch, round, versions: [...s.versions.names] })
  }

  onVersions(from: Sender, { epoch, round, versions }: Answer): void {
    const s = this.#s
    if (epoch !== s.meta.epoch || round !== this.#round || !s.isMember(from)) return
    this.#said.set(from.id, versions)
    this.#decide()
  }

  #decide(): void {
    const s = this.#s
    if (this.wakeAt === Infinity || this.#missing().length > 0) return
    s.admitsFrom = -Infinity
    if (!this.configKnows) return
    const version = s.versions.newestOf(this.#said.values())
    if (version === undefined) return
    this.#log.switchTo(version)
    s.event('versionSwitched', { version, index: s.log.nextIndex - 1 })
  }

  #missing(): NodeId[] {
    const s = this.#s
    return s.members.filter((id) => id !== s.options.id && !this.#said.has(id))
  }

  #tellWhoLacksIt(): void {
    const s = this.#s
    const version = s.versions.next!
    const lacking = this.#lacking(version)
    const told = lacking.join(' ')
    if (told === this.#told) return
    this.#told = told
    if (lacking.length > 0) s.event('versionWaits', { version, lacking })
  }

  #lacking(version: string): NodeId[] {
    const s = this.#s
    return s.members.filter((id) => id !== s.options.id && this.#said.get(id)?.includes(version) !== true)
  }

  /**
   * After each step. A program that lacks the version must not open this store any more, and the
   * mark tells it so.
   */
  mark(): void {
    const s = this.#s
    if (!s.versions.hasSwitched || s.stateless || s.reloading) return
    const { current } = s.versions
    if (s.meta.version !== current) s.writeMeta({ version: current })
  }
}
