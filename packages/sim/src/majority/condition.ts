// The condition of rule 1: a majority of the hosts runs with intact disks, and one of them is at an address that the
// others know. It follows from the events of the sequence, not from what the servers believe.
import type { Fleet } from './fleet.js'
import type { Directory, SupervisedHost } from './supervised-host.js'

export class Condition {
  /** Disks that were rolled back, or that hold writes which the group lacks, until they have caught up. */
  readonly outdated = new Set<Directory>()
  readonly #fleet: Fleet
  /** For each disk, the `moves` of each host when they were last together in a serving cluster. Default: 0. */
  readonly #known = new Map<Directory, Map<SupervisedHost, number>>()

  constructor(fleet: Fleet) {
    this.#fleet = fleet
  }

  holds(group: string): boolean {
    const intact = this.#intact(this.#fleet.running)
    return intact.some((anchor) => anchor.isVoter && this.#isMajority(this.#knowing(anchor, intact), group))
  }

  /** Whether an outdated disk is in use while no intact majority can contradict it. */
  dependsOnOutdatedDisk(group: string): boolean {
    const up = this.#fleet.hosts.filter(({ state }) => state !== 'down')
    if (this.#intact(up).length === up.length) return false
    const awake = this.#intact(up).filter(({ servers }) => servers.every(({ alive, paused }) => alive && !paused))
    return !this.holds(group) || !this.#isMajority(awake, group)
  }

  /** The running hosts that know the address of a config server which a quorum knows too. */
  get connected(): SupervisedHost[] {
    const { running } = this.#fleet
    const circles = running.filter(({ isVoter }) => isVoter).map((anchor) => this.#knowing(anchor, running))
    return [...new Set(circles.filter((hosts) => this.isQuorum(hosts)).flat())]
  }

  isQuorum(hosts: readonly SupervisedHost[]): boolean {
    return 2 * hosts.filter(({ isVoter }) => isVoter).length > this.#fleet.layout.members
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

  #intact(hosts: readonly SupervisedHost[]): SupervisedHost[] {
    return hosts.filter(({ directory }) => !this.outdated.has(directory))
  }

  #knowing(anchor: SupervisedHost, hosts: readonly SupervisedHost[]): SupervisedHost[] {
    return hosts.filter(
      (host) => host === anchor || (this.#known.get(host.directory)?.get(anchor) ?? 0) === anchor.moves,
    )
  }

  /** Spares have neither votes nor data, so a majority with spares also needs a quorum and one of the members. */
  #isMajority(hosts: readonly SupervisedHost[], group: string): boolean {
    const fleet = this.#fleet
    if (2 * hosts.length <= fleet.hosts.length || !this.isQuorum(hosts)) return false
    if (fleet.hosts.length === fleet.layout.members) return true
    const values = hosts.flatMap(({ config }) => config.register.accepted.map(({ value }) => value))
    const [newest] = values.filter((value) => value.group === group).sort((a, b) => b.epoch - a.epoch)
    return newest?.members.some((id) => hosts.includes(fleet.hostOf(id))) === true
  }
}
