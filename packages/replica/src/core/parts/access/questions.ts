// Authorizes requests other than reads and operations (PROTOCOL 10). There are two kinds: control requests to this
// replica, and questions from servers that cannot check a token themselves (config servers and other replicas). As for
// a read, the replica must first confirm that its epoch is current, either with a lease that is valid after the request
// arrived or by pinging the other members.
import type { ConfigToReplica, ConnectionId, Index, NodeId, ReplicaToClient, Scope } from '@coppice/protocol'
import type { Lease } from '../lease.ts'
import type { Ping } from '../reads/ping.ts'
import type { Task } from '../../services/scheduler.ts'
import type { Services } from '../../services/services.ts'
import { OtherMembers } from './other-members.ts'
import { FREE } from '../../state/tokens/permit.ts'
import type { Permit } from '../../state/tokens/permit.ts'
import { ACCESS } from '../../tuning.ts'

type Needs = Pick<Services, 'access' | 'options' | 'random' | 'role' | 'scheduler' | 'step'>
type Question = Extract<ConfigToReplica, { kind: 'askAccess' }>
type Judged = Pick<Permit, 'refusal'>

/** A question whose verdict depends on an entry that is not committed yet. */
interface Waiting {
  readonly dep: Index
  readonly again: () => void
}

export class Questions implements Task {
  readonly members: OtherMembers
  readonly #s: Needs
  readonly #lease: Lease
  readonly #ping: Ping
  #waiting: Waiting[] = []
  #judged = 0

  constructor(s: Needs, lease: Lease, ping: Ping) {
    this.#s = s
    this.#lease = lease
    this.#ping = ping
    this.members = new OtherMembers(s)
  }

  /**
   * Authorizes a control request. Calls `served` once the caller is known to be authorized, or `unsure` if no replica
   * can decide. An unauthorized caller is sent the reason for the denial.
   */
  onControl(connection: ConnectionId, requestId: number, served: () => void, unsure: () => void): void {
    this.#authorize(connection, (judged) => {
      if (judged === undefined) unsure()
      else if (judged.refusal === undefined) served()
      else this.#s.step.reply(connection, { kind: 'denied', requestId, ...judged.refusal })
    })
  }

  /**
   * Sends a message that answers no request, if the client is authorized. This replica's log alone cannot decide that,
   * because it may lack a revocation.
   */
  notify(connection: ConnectionId, message: ReplicaToClient): void {
    this.#authorize(connection, (judged) => {
      if (judged !== undefined && judged.refusal === undefined) this.#s.step.reply(connection, message)
    })
  }

  onQuestion(from: NodeId, { group, question, hash, scope }: Question): void {
    this.#judge(hash, scope, (judged) => {
      const { why = null, message = '' } = judged?.refusal ?? {}
      const verdict = judged === undefined ? 'undecided' : judged.refusal === undefined ? 'allowed' : 'denied'
      this.#s.step.send(from, { kind: 'access', group, question, verdict, why, message })
    })
  }

  get isActive(): boolean {
    return this.#waiting.length > 0
  }

  /**
   * Called after each step. Evaluates a waiting question again once the entry that it waited for is committed, or once
   * the epoch has ended.
   */
  settle(): void {
    if (this.#waiting.length === 0) return
    const { commitIndex, running } = this.#s.role
    const waiting = this.#waiting
    this.#waiting = []
    for (const each of waiting) {
      if (running && each.dep > commitIndex) this.#waiting.push(each)
      else each.again()
    }
  }

  /** Checks a connection's token, here or at the other members. The verdict is undefined if no replica can decide. */
  #authorize(connection: ConnectionId, then: (judged: Judged | undefined) => void): void {
    const caller = this.#s.access.callers.of(connection)
    if (caller?.kind !== 'token') return then(FREE)
    // A standby asks the members only about a token that it would refuse, because that token may be new.
    const known = this.lastKnown(() => this.#s.access.permitFor(caller.hash, null))
    if (known !== undefined && known.refusal === undefined) return then(known)
    if (this.#judged >= ACCESS.maxJudged) return then(undefined)
    this.#judged++
    const onJudged = (judged: Judged | undefined): void => {
      this.#judged--
      then(judged ?? known)
    }
    this.#judge(caller.hash, null, (judged) => {
      if (judged !== undefined) onJudged(judged)
      else this.members.ask(caller.hash, null, onJudged)
    })
  }

  /** Checks a token and passes the verdict to `then`. The verdict is undefined if this replica cannot decide. */
  #judge(hash: string, scope: Scope | null, then: (judged: Judged | undefined) => void): void {
    const s = this.#s
    // A missing token is rejected whatever the log contains.
    if (hash === '') return then(s.access.permitFor(hash, scope))
    this.whenSure(() => s.access.permitFor(hash, scope), then)
  }

  /** F4: evaluates `read` on the log of a standby. Returns undefined elsewhere, and if the result is not committed. */
  lastKnown<T extends { readonly dep: Index }>(read: () => T): T | undefined {
    const { commitIndex, isStandby } = this.#s.role
    const result = isStandby ? read() : undefined
    return result !== undefined && result.dep <= commitIndex ? result : undefined
  }

  /**
   * Evaluates `read` on a log that is known to be current, and passes on its result once the entries below `dep` are
   * committed. The result is undefined if this replica cannot confirm its epoch.
   */
  whenSure<T extends { readonly dep: Index }>(read: () => T, then: (result: T | undefined) => void): void {
    const s = this.#s
    const judge = (): void => {
      const result = read()
      if (result.dep <= s.role.commitIndex) return then(result)
      this.#waiting.push({ dep: result.dep, again: () => this.whenSure(read, then) })
      s.scheduler.activate(this)
    }
    if (this.#lease.valid(s.step.now)) judge()
    else this.#ping.join((outcome) => (outcome === 'confirmed' ? judge() : then(undefined)))
  }
}
