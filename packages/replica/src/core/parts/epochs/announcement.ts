// ANNOUNCE (PROTOCOL 2.2): the members of the next epoch connect to each other, and the primary tells its clerks to
// connect to them. No connection then has to be opened while writes are stopped.
import type { ConfigToReplica, Epoch } from '@coppice/protocol'
import type { Questions } from '../access/questions.js'
import type { ClerkUpkeep } from '../writes/clerk-upkeep.js'
import type { Membership } from './membership.js'
import type { Services } from '../../services/services.js'
import { UPKEEP } from '../../tuning.js'

type Needs = Pick<Services, 'options' | 'role' | 'step'>
type Announce = Extract<ConfigToReplica, { kind: 'announce' }>

export class Announcement {
  readonly #s: Needs
  readonly #membership: Membership
  readonly #upkeep: ClerkUpkeep
  readonly #questions: Questions
  /** The newest epoch that was announced. A repeated announcement is ignored. */
  #epoch: Epoch = 0

  constructor(s: Needs, membership: Membership, upkeep: ClerkUpkeep, questions: Questions) {
    this.#s = s
    this.#membership = membership
    this.#upkeep = upkeep
    this.#questions = questions
  }

  onAnnounce(m: Announce): void {
    const s = this.#s
    // The message is late, or belongs to an attempt that a newer one has superseded.
    if (m.epoch <= this.#epoch || m.epoch <= s.role.meta.epoch || m.epoch < s.role.meta.sealedFor) return
    this.#epoch = m.epoch
    if (m.members.some(({ id }) => id === s.options.id)) for (const server of m.members) this.#membership.dial(server)
    if (!s.role.leading || !s.role.running || m.prev !== s.role.meta.epoch) return
    const { epoch, members } = m
    for (const connection of this.#upkeep.recentConnections(UPKEEP.maxAnnounced))
      this.#questions.notify(connection, { kind: 'announced', epoch, members })
  }
}
