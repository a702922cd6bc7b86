// H3 (PROTOCOL 7): an operator's change does not remove the last member that has the whole history, because the operator
// may delete that server as soon as the change is done. Other changes do not wait: a server that they remove is dead,
// or supplies its history as a spare, also while it shuts down (H4).
import type { ConfigState, Millis, NodeId } from '@coppice/protocol'
import { LEARN_TIMEOUT_MS } from '../tuning.ts'
import type { AttemptEnv, AttemptPlan } from './attempt.ts'

export class HistoryHandover {
  readonly #env: AttemptEnv
  readonly #next: readonly NodeId[]
  readonly #leaving: readonly NodeId[]
  /** The bytes that each learner lacks. Its last report may be older than its snapshot. */
  readonly #missingByLearner = new Map<NodeId, number>()
  #progress: { readonly missing: number; readonly at: Millis } | undefined

  constructor(env: AttemptEnv, plan: AttemptPlan, prev: ConfigState) {
    this.#env = env
    this.#next = plan.next
    this.#leaving = plan.cause === 'operator' ? prev.members.filter((id) => !plan.next.includes(id)) : []
  }

  onLearnReply(from: NodeId, missingBytes = 0): void {
    this.#missingByLearner.set(from, missingBytes)
  }

  /** Whether one of the next members has as much history as every running member that leaves. */
  get isDone(): boolean {
    const { detector, now } = this.#env
    return this.#leastMissing(this.#next) <= this.#leastMissing(this.#leaving.filter((id) => detector.alive(now, id)))
  }

  /** Call it regularly while waiting. Returns the reason to give up, if the copy has stopped. */
  failure(): string | undefined {
    const { now } = this.#env
    const missing = this.#leastMissing(this.#next)
    if (missing !== this.#progress?.missing) this.#progress = { missing, at: now }
    if (now - this.#progress.at < LEARN_TIMEOUT_MS) return undefined
    return `${missing} bytes of history have not been copied from ${this.#leaving.join(', ')}, and the copy makes no progress. To give up that history, stop those servers first`
  }

  #leastMissing(ids: readonly NodeId[]): number {
    const { detector } = this.#env
    return Math.min(...ids.map((id) => this.#missingByLearner.get(id) ?? detector.report(id)?.missingHistory ?? 0))
  }
}
