// The condition of rule 1: a majority of the hosts runs with intact disks, and one of them is at an address that the
// others know. It follows from the events of the sequence, not from what the servers believe.
import type { Fleet } from './fleet.ts'
import type { Directory, SupervisedHost } from './supervised-host.ts'

export class Condition {
  /** Disks that were rolled back, or that hold writes which the group lacks, until they have caught up. */
  readonly outdated = new Set<Directory>()
  /** The number of starts from an older disk since no host was outdated. */
  rollbacks = 0
  readonly #fleet: Fleet
  /** For each disk, the `moves` of each host when they were last together in a serving cluster. Default: 0. */
  readonly #known = new Map<Directory, Map<SupervisedHost, number>>()
  /** The hosts that are certainly members: they had to be when the cluster last settled, and nothing has removed them. */
  #members = new Set<SupervisedHost>()

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  get holds(): boolean {
    const intact = this.#intact(this.#fleet.running).filter(({ isClosed }) => !isClosed)
    return intact.some((anchor) => anchor.isVoter && this.#isMajority(this.#knowing(anchor, intact)))
  }

  /**
   * The condition of rule 4. One older disk can begin only one other history, and needs a quorum for that. A majority
   * thus holds one of the two, and must not have been fenced. Further rollbacks can leave no such majority.
   */
  get isSplitDecided(): boolean {
    const { hosts, running } = this.#fleet
    const isStarted = ({ state, hasGivenUp, isClosed, isFull }: SupervisedHost): boolean =>
      (state === 'running' || hasGivenUp) && !isClosed && !isFull
    const isKnown = (host: SupervisedHost): boolean =>
      !this.#seemsMoved(host) && this.#knowing(host, running).length === running.length
    return this.rollbacks === 1 && hosts.every(isStarted) && running.every(isKnown)
  }

  /** Whether an outdated disk is in use while no intact majority can contradict it. */
  get dependsOnOutdatedDisk(): boolean {
    const up = this.#fleet.hosts.filter(({ state }) => state !== 'down')
    if (this.#intact(up).length === up.length) return false
    const awake = this.#intact(up).filter(({ servers }) => servers.every(({ alive, paused }) => alive && !paused))
    return !this.holds || !this.#isMajority(awake)
  }

  /** The running hosts with open ports that know the address of a config server which a quorum knows too, or whose own that quorum knows. */
  get connected(): SupervisedHost[] {
    const running = this.#fleet.running.filter(({ isClosed }) => !isClosed)
    const circles = running.filter(({ isVoter }) => isVoter).map((anchor) => this.#knowing(anchor, running))
    const quorums = circles.filter((hosts) => this.isQuorum(hosts))
    const isCalled = (host: SupervisedHost): boolean =>
      !this.#seemsMoved(host) && quorums.some((hosts) => this.#knowing(host, hosts).length === hosts.length)
    return running.filter((host) => quorums.flat().includes(host) || isCalled(host))
  }

  isQuorum(hosts: readonly SupervisedHost[]): boolean {
    return 2 * hosts.filter(({ isVoter }) => isVoter).length > this.#fleet.voters.length
  }

  /** Whether a majority also has free space, so that the groups must accept puts, and not only deletes. */
  get hasRoom(): boolean {
    const { hosts, voters } = this.#fleet
    if (!hosts.some(({ isFull }) => isFull)) return true
    return 2 * this.#intact(this.connected).filter(({ isFull }) => !isFull).length > voters.length
  }

  /** These hosts have been shown to be members of all groups. */
  onMembers(hosts: readonly SupervisedHost[]): void {
    this.#members = new Set(hosts)
  }

  /** Called after each event. While there is a quorum, the groups may go on without a host that is not well. */
  onEvent(): void {
    const { hosts } = this.#fleet
    if (!this.isQuorum(hosts.filter(({ state }) => state !== 'down'))) return
    for (const host of hosts)
      if (host.state !== 'running' || host.isFull || host.isClosed || host.servers.some(({ paused }) => paused))
        this.#members.delete(host)
  }

  /** These hosts have had the time to learn each other's addresses. */
  onMet(hosts: readonly SupervisedHost[]): void {
    const current = hosts.map((host) => [host, host.moves] as const)
    for (const { directory } of hosts)
      this.#known.set(directory, new Map([...(this.#known.get(directory) ?? []), ...current]))
  }

  onCopied(original: Directory, copy: Directory): void {
    this.#known.set(copy, new Map(this.#known.get(original)))
    this.outdated.add(copy)
  }

  /** M2: a disk from before the host's last move must reach the leader by itself, to have that move admitted. */
  #seemsMoved(host: SupervisedHost): boolean {
    return this.outdated.has(host.directory) && (this.#known.get(host.directory)?.get(host) ?? 0) !== host.moves
  }

  #intact(hosts: readonly SupervisedHost[]): SupervisedHost[] {
    return hosts.filter(({ directory }) => !this.outdated.has(directory))
  }

  #knowing(anchor: SupervisedHost, hosts: readonly SupervisedHost[]): SupervisedHost[] {
    return hosts.filter(
      (host) => host === anchor || (this.#known.get(host.directory)?.get(anchor) ?? 0) === anchor.moves,
    )
  }

  /**
   * Spares have neither votes nor data, so a majority with spares also needs a quorum and one of the members. A spare with
   * a full disk cannot take a copy.
   */
  #isMajority(all: readonly SupervisedHost[]): boolean {
    const { hosts: everyone, voters } = this.#fleet
    const hosts = all.filter(({ isVoter, isFull }) => isVoter || !isFull)
    if (2 * hosts.length <= everyone.length || !this.isQuorum(hosts)) return false
    // Every epoch has more members than half the size.
    return 2 * (everyone.length - hosts.length) < voters.length || hosts.some((host) => this.#members.has(host))
  }
}
