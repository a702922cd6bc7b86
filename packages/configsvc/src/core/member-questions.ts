// The queries by which a config server asks the members of a group about a token (PROTOCOL 10). All members are asked,
// and the first conclusive answer is used. Several requests can share one query. However, a request that arrives while
// a query is in flight must wait for the next query, because an answer is valid only for requests that arrived before
// the query was sent.
import type { FromConfigServer, GroupName, Millis, NodeId, ReplicaToConfig, Scope, Sender } from '@coppice/protocol'
import { ASK_ACCESS_MS, MAX_ASKING_ACCESS, REPEAT_MS } from './tuning.ts'

/** A member's answer about a token. */
export type AccessAnswer = Extract<ReplicaToConfig, { readonly kind: 'access' }>
/** Receives a member's answer about a token, or undefined if no member could decide in time. Called exactly once. */
type OnAnswer = (answer: AccessAnswer | undefined) => void

export interface QuestionsHost {
  /** The time at which the current step of the core began. */
  readonly now: Millis
  /** Members of the group, as far as this server knows. */
  membersOf(group: GroupName): readonly NodeId[]
  /** Whether the sender is registered in the group with the same id and store. */
  speaksFor(group: GroupName, from: Sender): boolean
  send(to: NodeId, message: FromConfigServer): void
}

interface Waiting {
  readonly until: Millis
  readonly onAnswer: OnAnswer
}

/** The waiting requests that can share a query, because they have the same group, token secret and scope. */
interface Subject {
  readonly key: string
  readonly group: GroupName
  readonly hash: string
  readonly scope: Scope | null
  question: number
  repeatAt: Millis
  /** The requests that the query in flight was sent for. */
  asked: readonly Waiting[]
  next: Waiting[]
}

export class MemberQuestions {
  readonly #host: QuestionsHost
  readonly #subjectByKey = new Map<string, Subject>()
  readonly #subjectByQuestion = new Map<number, Subject>()
  #question: number
  #waiting = 0

  /**
   * `seed` changes with every restart of the server, so that the server does not accept an answer to a query from
   * before the restart.
   */
  constructor(host: QuestionsHost, seed: number) {
    this.#host = host
    this.#question = seed * 2 ** 20
  }

  get wakeAt(): Millis {
    let at = Infinity
    for (const { repeatAt } of this.#subjectByKey.values()) at = Math.min(at, repeatAt)
    return at
  }

  ask(group: GroupName, hash: string, scope: Scope | null, onAnswer: OnAnswer): void {
    if (this.#waiting >= MAX_ASKING_ACCESS || this.#host.membersOf(group).length === 0) return onAnswer(undefined)
    this.#waiting++
    const key = `${group} ${scope ?? ''} ${hash}`
    const waiting = { until: this.#host.now + ASK_ACCESS_MS, onAnswer }
    const known = this.#subjectByKey.get(key)
    if (known !== undefined) {
      known.next.push(waiting)
      return
    }
    const subject = { key, group, hash, scope, question: 0, repeatAt: Infinity, asked: [], next: [waiting] }
    this.#subjectByKey.set(key, subject)
    this.#askNext(subject)
  }

  onAnswer(from: Sender, answer: AccessAnswer): void {
    // Handle timeouts first, so that an answer that was queued during a stall of this process cannot decide a request
    // that has timed out.
    this.onTick()
    const subject = this.#subjectByQuestion.get(answer.question)
    if (subject === undefined || answer.verdict === 'undecided' || !this.#host.speaksFor(subject.group, from)) return
    const decided = subject.asked
    this.#askNext(subject)
    this.#answer(decided, answer)
  }

  /** Gives up requests that have timed out, and repeats the queries for the rest. */
  onTick(): void {
    const { now } = this.#host
    for (const subject of this.#subjectByKey.values()) {
      if (now < subject.repeatAt) continue
      const over = [...subject.asked, ...subject.next].filter(({ until }) => now >= until)
      subject.asked = subject.asked.filter(({ until }) => now < until)
      subject.next = subject.next.filter(({ until }) => now < until)
      if (subject.asked.length === 0) this.#askNext(subject)
      else this.#send(subject)
      this.#answer(over, undefined)
    }
  }

  #answer(ended: readonly Waiting[], answer: AccessAnswer | undefined): void {
    this.#waiting -= ended.length
    for (const { onAnswer } of ended) onAnswer(answer)
  }

  #askNext(subject: Subject): void {
    this.#subjectByQuestion.delete(subject.question)
    subject.asked = subject.next
    subject.next = []
    if (subject.asked.length === 0) {
      this.#subjectByKey.delete(subject.key)
      return
    }
    subject.question = ++this.#question
    this.#subjectByQuestion.set(subject.question, subject)
    this.#send(subject)
  }

  #send(subject: Subject): void {
    const { group, question, hash, scope } = subject
    subject.repeatAt = this.#host.now + REPEAT_MS
    for (const id of this.#host.membersOf(group))
      this.#host.send(id, { kind: 'askAccess', group, question, hash, scope })
  }
}
