// Connects the journal to a running core (PROTOCOL 7). It passes the journal's requests to the host.
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import type { JournalIo } from '../../journal/journal-io.ts'

type Needs = Pick<Services, 'recovered' | 'role' | 'scheduler' | 'step'>

export class JournalUpkeep implements Task {
  /** Recovery may have left requests. */
  isActive = true
  readonly #s: Needs
  readonly #io: JournalIo

  constructor(s: Needs) {
    this.#s = s
    const { journalIo, changes } = s.recovered
    this.#io = journalIo
    journalIo.onWork = () => {
      this.isActive = true
      s.scheduler.activate(this)
    }
    journalIo.onProblem = (reason) => s.step.event('historyLost', { reason, floor: changes.floor })
  }

  settle(): void {
    // The next core cuts the journal back to its snapshot.
    if (!this.#s.role.reloading) for (const effect of this.#io.take()) this.#s.step.effects.push(effect)
    this.isActive = false
  }
}
