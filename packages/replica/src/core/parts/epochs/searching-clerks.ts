// Sends the next epoch's configuration to the clerks that have just asked for one (PROTOCOL S3). It then arrives sooner
// than they would ask again.
import type { Configuration, ConnectionId, Millis } from '@coppice/protocol'
import { setNewest } from '@coppice/protocol'
import type { Questions } from '../access/questions.ts'
import type { Services } from '../../services/services.ts'
import { SEARCHES } from '../../tuning.ts'

type Needs = Pick<Services, 'step'>

export class SearchingClerks {
  readonly #s: Needs
  readonly #questions: Questions
  /** The time at which each clerk has last asked for the configuration in this epoch, oldest first. */
  readonly #askedAt = new Map<ConnectionId, Millis>()

  constructor(s: Needs, questions: Questions) {
    this.#s = s
    this.#questions = questions
  }

  onAsked(connection: ConnectionId): void {
    setNewest(this.#askedAt, connection, this.#s.step.now, SEARCHES.max)
  }

  onNewEpoch(configuration: Configuration): void {
    for (const [connection, at] of this.#askedAt)
      if (this.#s.step.now - at < SEARCHES.forMs)
        this.#questions.notify(connection, { kind: 'config', requestId: 0, leader: '', configuration })
    this.#askedAt.clear()
  }

  clientGone(connection: ConnectionId): void {
    this.#askedAt.delete(connection)
  }
}
