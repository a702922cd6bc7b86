// The member's side of the standbys that follow it (PROTOCOL 2.9, F1). It keeps only their names, and tells each of them
// once when more entries are committed, so that an idle group needs no frequent polling.
import type { NodeId } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import { WATCHES } from '../../tuning.ts'
import type { Reporter } from '../health/report.ts'

type Needs = Pick<Services, 'activity' | 'role' | 'step'>

export class Followers {
  readonly #s: Needs
  readonly #reporter: Reporter
  /** The standbys that have asked since the last commit. */
  readonly waiting = new Set<NodeId>()

  constructor(s: Needs, reporter: Reporter) {
    this.#s = s
    this.#reporter = reporter
  }

  /**
   * Called when a standby asks for the log. Returns whether the end of this log shows that the standby is current. It does
   * not if this member is cut off from the config leader, because the group may then have continued without it.
   */
  onAsked(id: NodeId): boolean {
    const { activity } = this.#s
    this.waiting.add(id)
    const isInContact = this.#reporter.unanswered <= (activity.resting ? 1 : WATCHES.maxUnanswered)
    // A resting member would not notice for minutes.
    if (activity.resting) this.#reporter.soon()
    return isInContact
  }

  onCommitted(): void {
    const { role, step } = this.#s
    for (const id of this.waiting) step.send(id, { kind: 'logGrown', group: role.meta.group })
    this.waiting.clear()
  }
}
