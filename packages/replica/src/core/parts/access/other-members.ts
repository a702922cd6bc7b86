// A replica that cannot validate a token itself, such as a spare, asks the members of its group (PROTOCOL 10). The
// first conclusive verdict is used, and is not cached.
import type { ConfigToReplica, Millis, NodeId, ReplicaToConfig } from '@coppice/protocol'
import type { Refusal } from '../../state/tokens/permit.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { ACCESS } from '../../tuning.ts'

type Needs = Pick<Services, 'options' | 'random' | 'role' | 'scheduler' | 'step'>
type Verdict = Extract<ReplicaToConfig, { kind: 'access' }>
type Question = Extract<ConfigToReplica, { kind: 'askAccess' }>
/** Receives the members' verdict on a token, or undefined if no member could decide. */
type Then = (verdict: { readonly refusal: Refusal | undefined } | undefined) => void

interface Open {
  readonly onAnswer: Then
  readonly until: Millis
  readonly missing: Set<NodeId>
}

export class OtherMembers implements Task {
  readonly #s: Needs
  readonly #open = new Map<number, Open>()
  #question = 0

  constructor(s: Needs) {
    this.#s = s
  }

  ask(hash: string, scope: Question['scope'], onAnswer: Then): void {
    const s = this.#s
    const members = (s.role.configuration?.members ?? []).filter((id) => id !== s.options.id)
    if (members.length === 0) return onAnswer(undefined)
    // Start at a random number, so that a verdict on a question from before a restart is not mistaken for the answer to
    // a new question.
    if (this.#question === 0) this.#question = Math.floor(s.random() * 2 ** 32) * 2 ** 16
    const question = ++this.#question
    this.#open.set(question, { onAnswer, until: s.step.now + ACCESS.questionTimeoutMs, missing: new Set(members) })
    s.scheduler.activate(this)
    for (const id of members) s.step.send(id, { kind: 'askAccess', group: s.role.meta.group, question, hash, scope })
  }

  onVerdict(from: NodeId, { question, verdict, why, message }: Verdict): void {
    const open = this.#open.get(question)
    if (open?.missing.delete(from) !== true) return
    if (verdict === 'undecided' && open.missing.size > 0) return
    this.#open.delete(question)
    if (verdict === 'undecided') open.onAnswer(undefined)
    else open.onAnswer({ refusal: verdict === 'denied' ? { why: why ?? 'unknown', message } : undefined })
  }

  get isActive(): boolean {
    return this.#open.size > 0
  }

  /**
   * The earliest timeout. It is that of the oldest open question, because questions time out in the order in which they
   * were asked.
   */
  get wakeAt(): Millis {
    for (const { until } of this.#open.values()) return until
    return Infinity
  }

  tick(): void {
    for (const [question, { onAnswer, until }] of this.#open) {
      if (until > this.#s.step.now) return
      this.#open.delete(question)
      onAnswer(undefined)
    }
  }
}
