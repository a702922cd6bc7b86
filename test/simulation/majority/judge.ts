// Checks four rules between the events of a sequence.
//
// 1. While an intact majority runs (condition.ts), each group serves reads and writes, with every acknowledged write.
// 2. No replica removes an acknowledged write that its group lacks, and a running replica that has one reports it.
// 3. Such a majority takes every intact host back: the hosts store each other's addresses, and those that vote are members.
// 4. After a single rollback, each group serves once all hosts have been started, even if the history has split.
import { DEFAULT_GROUP, type ServerAddress } from '@coppice/protocol'
import { observerOf, check } from '@coppice/sim/internal/kit'
import { Condition } from './condition.ts'
import type { Fleet } from './fleet.ts'
import { Returns } from './returns.ts'
import type { SupervisedHost } from './supervised-host.ts'
import { Writes } from './writes.ts'

/** The time in which a group must serve, a replica must report, and hosts must learn each other's addresses, in ms. */
const BOUND_MS = 20_000
/** The time in which a host must be a member again, in ms. It covers a reserved place and the longest probation. */
const REJOIN_MS = 40_000
/** The time that a quorum gets for what no rule demands, such as serving from outdated disks, in ms. */
const CHANCE_MS = 6_000
/** The time that passes without a quorum, in ms. It exceeds the failure and election timeouts. */
const OUTAGE_MS = 1_500

export class Judge {
  readonly condition: Condition
  readonly groups: readonly Writes[]
  /** How often rule 1 applied, and the longest time until the groups then served. */
  readonly stats = { checks: 0, slowestMs: 0 }
  readonly #fleet: Fleet
  readonly #returns: Returns

  readonly observer = observerOf({
    sentByConfig: (_, message) => {
      if (message.kind === 'enter') this.#writesTo(message.group).onProgress()
    },
    // The disk is inspected after the whole transaction.
    durable: ({ meta: { group, id } }) =>
      void this.#fleet.kernel.after(0, () => this.#writesTo(group).onDiskChanged(this.#fleet.hostOf(id))),
  })

  constructor(fleet: Fleet) {
    this.#fleet = fleet
    this.#returns = new Returns(fleet)
    this.condition = new Condition(fleet)
    this.groups = fleet.groups.map((group) => new Writes(group, fleet, this.condition))
  }

  /** Whether all hosts run with free space, and have one history. */
  get isHealthy(): boolean {
    const { condition } = this
    const isWell = (host: SupervisedHost): boolean =>
      condition.connected.includes(host) && !host.isFull && !condition.outdated.has(host.directory)
    return this.#mustRejoin && this.#fleet.hosts.every(isWell)
  }

  /** Checks the rules, and lets the cluster settle. Returns whether any group has served. */
  async check(): Promise<boolean> {
    const fleet = this.#fleet
    const since = fleet.kernel.now
    // The groups may have served since the last check.
    for (const writes of this.groups) this.#findHolders(writes)
    const isDue = this.condition.holds
    const { isSplitDecided } = this.condition
    const patienceMs = this.condition.isQuorum(fleet.running) ? CHANCE_MS : OUTAGE_MS
    const probes = this.groups.map((writes) => writes.probe(isDue || isSplitDecided ? BOUND_MS : patienceMs))
    const served = await fleet.complete(Promise.all(probes))
    for (const [i, { group, mayHaveForked }] of this.groups.entries())
      check(served[i]! || !isDue || !this.condition.holds, this.#kindOfOutage(mayHaveForked), () => {
        return `hosts ${numbersOf(fleet.running)} run, but ${group} does not serve`
      })
    for (const [i, { group }] of this.groups.entries())
      check(served[i]! || !isSplitDecided, 'down-with-all-hosts', () => {
        return `all hosts were started and ${numbersOf(fleet.running)} run, but ${group} does not serve`
      })
    if (isDue && served.every(Boolean)) {
      this.stats.checks++
      this.stats.slowestMs = Math.max(this.stats.slowestMs, fleet.kernel.now - since)
    }
    for (const writes of this.groups.filter((_, i) => served[i])) await this.#checkEvidence(writes)
    if (served.every(Boolean)) await this.#settle()
    if (!this.groups.some(({ hasUsedOutdatedDisk }) => hasUsedOutdatedDisk))
      for (const { hasGivenUp, directory, number } of fleet.hosts)
        check(
          !hasGivenUp || this.condition.outdated.has(directory),
          'fenced',
          () => `intact host ${number} has stopped`,
        )
    return served.includes(true)
  }

  #writesTo(group: string): Writes {
    return this.groups.find((writes) => writes.group === group)!
  }

  #kindOfOutage(mayHaveForked: boolean): string {
    const { hosts } = this.#fleet
    if (mayHaveForked) return 'down-after-fork'
    if (hosts.some(({ directory }) => this.condition.outdated.has(directory))) return 'down-after-rollback'
    return hosts.some(({ moves }) => moves > 0) ? 'down-after-move' : 'down'
  }

  /** The hosts with writes that the group lacks. Their disks no longer count as intact. */
  #findHolders(writes: Writes): SupervisedHost[] {
    const holders = this.#fleet.hosts.filter((host) => writes.on(host, writes.lacking).length > 0)
    for (const { directory } of holders) this.condition.outdated.add(directory)
    return holders
  }

  async #checkEvidence(writes: Writes): Promise<void> {
    const holders = this.#findHolders(writes)
    // A group serves without a config leader, but only a leader finds a fork, and its voters must have one history.
    const hasLeader = (): boolean =>
      this.#fleet.leader !== undefined ||
      this.condition.isQuorum(this.condition.connected.filter((host) => !holders.includes(host)))
    const silent = (): SupervisedHost | undefined =>
      holders.find((host) => !host.directory.hasReported && this.condition.connected.includes(host) && hasLeader())
    await this.#fleet.until(BOUND_MS, () => silent() === undefined)
    writes.checkKept()
    const host = silent()
    check(host === undefined, 'unreported', () => {
      return `host ${host!.number} does not report ${writes.on(host!, writes.lacking).join(' ')}, which the group lacks`
    })
  }

  /** Rule 3 for addresses. Afterwards the hosts are expected to know each other. */
  async meet(): Promise<void> {
    const { condition } = this
    const hasMet = await this.#fleet.until(BOUND_MS, () => this.#areAddressesStored(condition.connected))
    check(hasMet || !this.#mustRejoin, 'not-met', () => {
      return `hosts ${numbersOf(condition.connected)} have not all stored each other's addresses`
    })
    condition.onMet(condition.connected)
  }

  /** Nothing is promised to a cluster that may have two histories. */
  get #mustRejoin(): boolean {
    return this.condition.holds && !this.groups.some(({ mayHaveForked }) => mayHaveForked)
  }

  /** Rule 3 for members. */
  async #settle(): Promise<void> {
    const fleet = this.#fleet
    const { condition } = this
    await this.meet()
    // A full host has to return only if the others are full too, because they are otherwise better off without it.
    const able = (): SupervisedHost[] => {
      const { connected } = condition
      const roomy = connected.filter(({ isFull }) => !isFull)
      return roomy.length > 0 ? roomy : connected.filter(({ isVoter }) => isVoter)
    }
    const isWhole = (writes: Writes, hosts: readonly SupervisedHost[]): boolean => {
      const members = fleet.running.filter((host) => this.#isCurrentMember(host, writes))
      const hasVoters = hosts.every((host) => !host.isVoter || host.isFull || members.includes(host))
      return hasVoters && members.length >= Math.min(hosts.length, fleet.voters.length)
    }
    const intact = (): SupervisedHost[] => able().filter(({ directory }) => !condition.outdated.has(directory))
    if (this.#mustRejoin) {
      const incomplete = (): Writes | undefined => this.groups.find((writes) => !isWhole(writes, intact()))
      await fleet.until(REJOIN_MS, () => incomplete() === undefined)
      await fleet.until(this.#longestHoldMs(intact()), () => incomplete() === undefined)
      this.#returns.check()
      const group = this.#mustRejoin ? incomplete()?.group : undefined
      check(group === undefined, 'not-rejoined', () => {
        return `hosts ${numbersOf(intact())} are intact, but ${group} has the members ${fleet.chosen(group!)?.members.join(', ')}`
      })
    }
    await fleet.until(CHANCE_MS, () => this.groups.every((writes) => isWhole(writes, able())))
    for (const host of fleet.running)
      if (this.groups.every((writes) => this.#isCurrentMember(host, writes))) condition.outdated.delete(host.directory)
    condition.onMembers(this.#mustRejoin ? intact().filter(({ isVoter, isFull }) => isVoter && !isFull) : [])
    if (fleet.hosts.some(({ directory }) => condition.outdated.has(directory))) return
    condition.rollbacks = 0
    for (const writes of this.groups) if (writes.lacking.length === 0) writes.mayHaveForked = false
  }

  /** The further time for which spares may keep the places of these hosts. A vacant place allows none. */
  #longestHoldMs(hosts: readonly SupervisedHost[]): number {
    const holds = this.groups.flatMap(({ group }) => {
      const { members = [], wanted } = this.#fleet.chosen(group) ?? {}
      const ids = hosts.filter(({ isVoter }) => isVoter).map((host) => host.replica(group).id)
      const replaced = members.length === wanted ? ids.filter((id) => !members.includes(id)) : []
      return replaced.map((id) => this.#returns.longestHoldMs(group, id))
    })
    return Math.max(0, ...holds)
  }

  #areAddressesStored(hosts: readonly SupervisedHost[]): boolean {
    const configs = hosts.filter(({ isVoter }) => isVoter).map(({ config }) => config)
    const replicas = hosts.map((host) => host.replica(DEFAULT_GROUP))
    const areIn = (servers: readonly ServerAddress[], list: readonly ServerAddress[] = []): boolean =>
      servers.every(({ address }) => list.some((entry) => entry.address === address))
    const values = configs.flatMap(({ register }) =>
      register.accepted.filter(({ value }) => value.group === DEFAULT_GROUP),
    )
    return (
      replicas.every(({ alive, store }) => alive && areIn(configs, store.meta.configServers)) &&
      values.every(({ value }) => areIn(configs, value.configServers) && areIn(replicas, value.servers))
    )
  }

  /** Whether the host's disk has the group's current epoch and its last write. */
  #isCurrentMember(host: SupervisedHost, writes: Writes): boolean {
    const { store, view } = host.replica(writes.group)
    const current = this.#fleet.chosen(writes.group)?.checkpointId
    return (
      view?.activated === true &&
      store.meta.checkpointId === current &&
      (!host.isVoter || host.config.register.accepted.some(({ value }) => value.checkpointId === current)) &&
      writes.on(host, writes.acknowledged.slice(-1)).length > 0
    )
  }
}

function numbersOf(hosts: readonly SupervisedHost[]): string {
  return hosts.map(({ number }) => number).join(', ')
}
