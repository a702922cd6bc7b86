// A server that is shutting down announces this in its reports, and waits until the group continues without it
// (PROTOCOL 2). The group then does not have to wait for the failure detector.
import { CHANGE_LOG_BYTES } from '@coppice/protocol'
import type { Reporter } from '../health/report.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { HISTORY, REPORTS } from '../../tuning.ts'

type Needs = Pick<Services, 'options' | 'recovered' | 'role' | 'step' | 'time'>

export class Leaving implements Task {
  readonly #s: Needs
  readonly #reporter: Reporter
  #ended = false

  constructor(s: Needs, reporter: Reporter) {
    this.#s = s
    this.#reporter = reporter
  }

  get isActive(): boolean {
    return this.#s.role.leaving && !this.#ended
  }

  /** Whether the process is about to exit. */
  get hasLeft(): boolean {
    return this.#ended
  }

  begin(): void {
    const s = this.#s
    if (s.role.leaving) return
    s.role.beginLeaving()
    s.step.event('leaving', {})
    this.#reporter.soon()
  }

  onMayLeave(): void {
    if (this.#s.role.leaving) this.#end('the group no longer needs it')
  }

  /**
   * Called after each step. Lets a server that is shutting down exit if it is not a member and has no history to
   * supply, or if no config server answers.
   */
  settle(): void {
    const s = this.#s
    if (!s.role.leaving || this.#ended) return
    const isMember = s.role.configuration?.members.includes(s.options.id) === true
    if (!isMember && !this.#maySupplyHistory) this.#end('it is not a member')
    else if (this.#reporter.unanswered > REPORTS.maxUnansweredWhileLeaving) this.#end('no config server answers')
  }

  /** H4: whether this server has more history than a snapshot carries. The config leader knows whether it is needed. */
  get #maySupplyHistory(): boolean {
    const { start, intactFrom, writtenTo } = this.#s.recovered.changes
    const { changeLogBytes = CHANGE_LOG_BYTES } = this.#s.options
    return this.#reporter.leader !== '' && writtenTo - Math.max(start, intactFrom) > changeLogBytes * HISTORY.joinPart
  }

  #end(reason: string): void {
    if (this.#ended) return
    this.#ended = true
    if (!this.#s.role.reloading) this.#s.time.save()
    this.#s.step.effects.push({ kind: 'left', reason })
  }
}
