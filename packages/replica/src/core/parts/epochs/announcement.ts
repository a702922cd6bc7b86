// ANNOUNCE (PROTOCOL 2.2): the recipient connects to the members of the next epoch, and the primary tells its clerks
// to do the same. No connection then has to be opened while writes are stopped.
import type { ConfigToReplica, Epoch } from '@coppice/protocol'
import type { Questions } from '../access/questions.ts'
import type { ClerkUpkeep } from '../writes/clerk-upkeep.ts'
import type { Membership } from './membership.ts'
import type { Services } from '../../services/services.ts'
import { UPKEEP } from '../../tuning.ts'

type Needs = Pick<Services, 'role' | 'step'>
type Announce = Extract<ConfigToReplica, { kind: 'announce' }>

export class Announcement {
  readonly #s: Needs
  readonly #membership: Membership
  readonly #upkeep: ClerkUpkeep
  readonly #questions: Questions
  /** The newest epoch that was announced. The clerks are told only once. */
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
    if (m.epoch < Math.max(this.#epoch, s.role.meta.epoch, s.role.meta.sealedFor)) return
    // S8: an earlier dial may have failed, and the others may be unable to dial this server.
    for (const server of m.members) this.#membership.dial(server)
    if (m.epoch === this.#epoch) return
    this.#epoch = m.epoch
    if (!s.role.leading || !s.role.running || m.prev !== s.role.meta.epoch) return
    const { epoch, members } = m
    for (const connection of this.#upkeep.recentConnections(UPKEEP.maxAnnounced))
      this.#questions.notify(connection, { kind: 'announced', epoch, members })
  }
}
