// Chooses a replica for reads and watches: at random, in the clerk's zone if possible. The choice is kept while that
// replica is available.
import type { Clock, NodeId, Random } from '@coppice/protocol'
import type { Avoided } from './avoided.ts'
import type { Member } from './members.ts'
import type { Routing } from './routing.ts'

export interface ReplicaChoicePorts {
  readonly clock: Clock
  readonly random: Random
  readonly routing: Routing
  /** Replicas in this zone are preferred; '' for no preference. */
  readonly zone: string
  /** The time to wait for a server before trying another, in ms. */
  readonly silenceMs: number
}

export class ReplicaChoice {
  readonly #ports: ReplicaChoicePorts
  readonly #avoided: Avoided
  #preferred: NodeId = ''

  constructor(ports: ReplicaChoicePorts, avoided: Avoided) {
    this.#ports = ports
    this.#avoided = avoided
  }

  // Returns the preferred replica, or another connected replica while the preferred one is connecting. A replica stops
  // being preferred when it is disconnected or avoided. A replica in another zone also stops being preferred when a
  // replica in the clerk's zone becomes available.
  replica(): Member | undefined {
    const { routing, zone } = this.#ports
    const home = routing.connection.homeMember
    if (home !== undefined) {
      this.#preferred = home.id
      return home.link?.open === true && !this.#avoided.has(home.id) ? home : undefined
    }
    let candidates: Member[] = []
    for (const id of routing.configuration?.members ?? []) {
      const member = routing.members.get(id)
      if (member?.link !== undefined && !this.#avoided.has(id)) candidates.push(member)
    }
    // A client inside a replica's process, such as the etcd gateway, needs no network to reach that replica.
    for (const member of candidates) if (member.link?.isLocal === true) return member
    if (zone !== '') {
      const near = candidates.filter(({ id, link }) => link?.open === true && routing.zoneOf(id) === zone)
      if (near.length > 0) candidates = near
    }
    let preferred = candidates.find((member) => member.id === this.#preferred)
    if (preferred === undefined) {
      preferred = this.#anyOf(candidates)
      this.#preferred = preferred?.id ?? ''
    }
    return preferred?.link?.open === true ? preferred : this.#anyOf(candidates.filter((member) => member.link?.open))
  }

  /**
   * Like `replica`, for a stale call (F4). A member is ahead of the standby, so it takes the standby's place only when that
   * has failed, and never for a gateway inside the standby's process.
   */
  staleReplica(): Member | undefined {
    const { clock, routing, silenceMs } = this.#ports
    const standby = routing.needStandby()
    if (standby?.link === undefined) {
      const member = this.replica()
      if (standby === undefined && member !== undefined) routing.lookForStandby(member)
      return member
    }
    const { id, link, failures, lastContactAt } = standby
    if (link.open && !this.#avoided.has(id)) return standby
    const isConnecting = !link.open && failures === 0 && clock.now() < lastContactAt + silenceMs
    return isConnecting || link.isLocal === true ? undefined : this.replica()
  }

  /** Makes the next choice another replica if one is connected, however short this one's backoff is. */
  leave(id: NodeId): void {
    const others = [...this.#ports.routing.members.all()].filter((each) => each.id !== id && each.link?.open === true)
    if (this.#preferred === id) this.#preferred = this.#anyOf(others)?.id ?? ''
  }

  #anyOf(members: readonly Member[]): Member | undefined {
    return members[Math.floor(this.#ports.random() * members.length)]
  }
}
