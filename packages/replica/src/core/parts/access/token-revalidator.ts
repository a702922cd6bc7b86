// Ends a caller's waiting reads and watches when the caller's token becomes invalid (PROTOCOL 10). The replica does
// this in the same step in which it receives the token change, and therefore before it acknowledges the change.
// The replica also tells the caller, because an idle one would not notice.
import type { ConnectionId, Millis } from '@coppice/protocol'
import type { ReadReplies } from '../reads/read-replies.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import type { Watches } from '../watches/watches.ts'
import { ACCESS } from '../../tuning.ts'
import type { Questions } from './questions.ts'

type Needs = Pick<Services, 'access' | 'options' | 'role' | 'scheduler' | 'state' | 'step' | 'time'>

export class TokenRevalidator implements Task {
  readonly #s: Needs
  readonly #reads: ReadReplies
  readonly #watches: Watches
  readonly #questions: Questions
  /** The connections that have been told that their token has ended. */
  readonly #told = new Set<ConnectionId>()
  /** The number of token changes that have been processed. */
  #seen: number
  #checkAt: Millis = Infinity

  constructor(s: Needs, reads: ReadReplies, watches: Watches, questions: Questions) {
    this.#s = s
    this.#reads = reads
    this.#watches = watches
    this.#questions = questions
    this.#seen = s.state.tokens.changes
  }

  /**
   * Called when a caller presents its identity. `hasSpoken` is true if the connection has had another identity before.
   */
  onIdentified(connection: ConnectionId, hasSpoken: boolean): void {
    if (hasSpoken) {
      this.#reads.recheck()
      this.#watches.recheckOf(connection)
    }
    this.#lookBefore(this.#s.access.endOf(connection))
    this.#s.scheduler.activate(this)
  }

  /** Sends a denial that answers no request, once it is certain that the caller's token is revoked or has expired. */
  tellIfEnded(connection: ConnectionId): void {
    const { access, options, role, state, step } = this.#s
    if (state.stateless || this.#told.has(connection)) return
    const read = () => access.permitOf(connection)
    const why = read().refusal?.why
    if (why !== 'revoked' && why !== 'expired') return
    this.#questions.whenSure(read, (permit) => {
      // An epoch change has intervened. The clients of a former member move, and are told by their new home.
      if (permit === undefined && role.configuration?.members.includes(options.id) === true) {
        this.#checkAt = Math.min(this.#checkAt, step.now + ACCESS.questionTimeoutMs)
        this.#s.scheduler.activate(this)
      }
      if (permit?.refusal === undefined || this.#told.has(connection)) return
      this.#told.add(connection)
      step.reply(connection, { kind: 'denied', requestId: 0, ...permit.refusal })
    })
  }

  clientGone(connection: ConnectionId): void {
    this.#told.delete(connection)
  }

  get isActive(): boolean {
    return this.#s.access.callers.anyAsked || this.#checkAt !== Infinity
  }

  get wakeAt(): Millis {
    return this.#checkAt
  }

  tick(): void {
    if (this.#s.step.now >= this.#checkAt) this.#check()
  }

  /** Called after each step. */
  settle(): void {
    if (this.#seen !== this.#s.state.tokens.changes) this.#check()
  }

  #check(): void {
    const s = this.#s
    this.#seen = s.state.tokens.changes
    this.#checkAt = Infinity
    if (!s.access.callers.anyAsked || s.state.stateless) return
    this.#reads.recheck()
    this.#watches.recheck()
    for (const connection of s.access.callers.connections()) this.tellIfEnded(connection)
    this.#lookBefore(s.access.nextEndMs)
  }

  #lookBefore(endMs: Millis): void {
    if (endMs === Infinity) return
    const { now } = this.#s.step
    const { sureElapsedMs } = this.#s.time
    this.#checkAt = Math.min(this.#checkAt, now + Math.max(ACCESS.expiryCheckMs, endMs - sureElapsedMs))
  }
}
