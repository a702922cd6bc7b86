// Chooses the home of a quiet clerk: the one member to which it stays connected (PROTOCOL 6, rule K2).
import type { Clock, Configuration, Millis, NodeId, Random } from '@coppice/protocol'
import type { Member, ReplicaLink } from './members.js'

/** A home that has lasted this long was a good choice, so the failures before it are forgotten. */
const SETTLED_MS = 3_000

export interface HomePorts {
  readonly clock: Clock
  readonly random: Random
  /** The clerk's zone; '' for none. */
  readonly zone: string
}

export class Home {
  /** '' while the clerk connects to all members. */
  id: NodeId = ''
  /** The wait before dialling the next home. The member assigns it, so that its clients do not all dial at once. */
  delayMs: Millis = 0
  readonly #ports: HomePorts
  readonly #failed = new Set<NodeId>()
  #link: ReplicaLink | undefined
  #attachedAt: Millis = Infinity

  constructor(ports: HomePorts) {
    this.#ports = ports
  }

  get isSettled(): boolean {
    return this.#ports.clock.now() - this.#attachedAt >= SETTLED_MS
  }

  /** Takes one of the candidates, in the clerk's zone if possible. Without candidates, the clerk has no home. */
  choose({ servers }: Configuration, candidates: readonly NodeId[], preferred = ''): void {
    const { random, zone } = this.#ports
    const near = candidates.filter((id) => servers.some((s) => s.id === id && s.zone === zone))
    const ids = near.length > 0 ? near : candidates
    this.id = ids.includes(preferred) ? preferred : (ids[Math.floor(random() * ids.length)] ?? '')
    this.#link = undefined
    this.#attachedAt = Infinity
    this.delayMs = 0
    if (this.id === '') this.#failed.clear()
  }

  /** Takes a member that has not failed lately. `named` may be a member of an epoch that the clerk does not know yet. */
  replace(configuration: Configuration, named = ''): void {
    if (this.isSettled) this.#failed.clear()
    this.#failed.add(this.id)
    const ids = configuration.servers.map(({ id }) => id).filter((id) => !this.#failed.has(id))
    this.choose(
      configuration,
      ids.filter((id) => id === named || configuration.members.includes(id)),
      named,
    )
  }

  /** Tells the member that it is the home, once its link is open. Returns whether it has done so now. */
  attach({ link }: Member, epoch: number): boolean {
    if (link?.open !== true || link === this.#link) return false
    this.#link = link
    this.#attachedAt = this.#ports.clock.now()
    link.send({ kind: 'attach', epoch })
    return true
  }
}
