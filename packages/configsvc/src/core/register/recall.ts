// A config server cannot know whether its store is an outdated copy. After each start it therefore asks the other
// voters what it may have forgotten, before it takes part in an election (PROTOCOL M3).
import { DEFAULT_GROUP } from '@coppice/protocol'
import type { Accepted, ConfigToConfig, ElectionParams, GroupName, Millis } from '@coppice/protocol'
import type { NodeId, ServerStore, StoreId } from '@coppice/protocol'
import type { Outbox } from '../outbox.ts'
import type { Acceptor } from './acceptor.ts'
import { compareAccepted } from './ballot.ts'
import { areForked } from './forks.ts'

type Held = NonNullable<Extract<ConfigToConfig, { kind: 'preVote' }>['held']>

/** The question is a pre-vote for this round, which no candidate uses, so that servers of every release answer it. */
export const RECALL_ROUND = 0

export class Recall {
  readonly #self: ServerStore
  readonly #acceptor: Acceptor
  readonly #params: ElectionParams
  readonly #out: Outbox
  /** Values of other acceptors that were newer than this one's. */
  readonly #borrowed = new Map<GroupName, Accepted>()
  /** The servers that have called since the last question, without having answered one. */
  readonly #callers = new Set<NodeId>()
  #pending: { readonly answered: Set<StoreId>; askAt: Millis; endAt: Millis } | undefined

  constructor(self: ServerStore, acceptor: Acceptor, params: ElectionParams, out: Outbox) {
    this.#self = self
    this.#acceptor = acceptor
    this.#params = params
    this.#out = out
  }

  /** While this is true, the server neither promises a ballot nor becomes a candidate. */
  get isPending(): boolean {
    return this.#pending !== undefined
  }

  get wakeAt(): Millis {
    return this.#pending === undefined ? Infinity : Math.min(this.#pending.askAt, this.#pending.endAt)
  }

  /** For each group, the newest value that this server has accepted or may have forgotten. Its promises carry these. */
  get values(): Accepted[] {
    const groups = new Set([...this.#acceptor.acceptedByGroup.keys(), ...this.#borrowed.keys()])
    return [...groups].map((group) => this.#valueOf(group)!)
  }

  begin(now: Millis): void {
    this.#pending = { answered: new Set(), askAt: now, endAt: Infinity }
    this.advance(now)
  }

  /** The values that a server lacks which holds `held`. */
  newerThan(held: Held): Accepted[] {
    const byGroup = new Map(held.map((each) => [each.group, each]))
    return this.values.filter((a) => !byGroup.has(a.value.group) || compareAccepted(a, byGroup.get(a.value.group)!) > 0)
  }

  /** P6: a candidate or a leader may be a voter that was added while this server was down, so it is asked too. */
  onCalled({ id, storeId }: ServerStore): void {
    if (this.#pending?.answered.has(storeId) === false) this.#callers.add(id)
  }

  onAnswer(now: Millis, from: ServerStore, accepted: readonly Accepted[]): void {
    this.#pending?.answered.add(from.storeId)
    // M6: only an election decides between two histories.
    for (const a of areForked(this.values, accepted) ? [] : accepted) {
      const known = this.#valueOf(a.value.group)
      if (known === undefined || compareAccepted(a, known) > 0) this.#borrowed.set(a.value.group, a)
    }
    this.advance(now)
  }

  advance(now: Millis): void {
    const pending = this.#pending
    if (pending === undefined) return
    const voters = this.#valueOf(DEFAULT_GROUP)?.value.configServers ?? []
    const others = voters.filter(({ storeId }) => storeId !== this.#self.storeId)
    const missing = others.filter(({ storeId }) => !pending.answered.has(storeId))
    const answers = others.length - missing.length
    // Every quorum that includes this server then includes one that has answered.
    const meetsEveryQuorum = voters.length === 1 || 2 * answers >= voters.length
    if (others.length === voters.length || meetsEveryQuorum || now >= pending.endAt) {
      this.#pending = undefined
      return
    }
    // A majority must be able to elect a leader while the other servers are down.
    if (answers > 0) pending.endAt = Math.min(pending.endAt, now + this.#params.timeoutMs / 2)
    if (now < pending.askAt) return
    pending.askAt = now + this.#params.heartbeatMs
    const held = this.values.map(({ ballot, version, value }) => ({ group: value.group, ballot, version }))
    const ids = new Set([...missing.map(({ id }) => id), ...this.#callers])
    this.#callers.clear()
    for (const id of ids) this.#out.send(id, { kind: 'preVote', round: RECALL_ROUND, standing: null, held })
  }

  #valueOf(group: GroupName): Accepted | undefined {
    const own = this.#acceptor.acceptedByGroup.get(group)
    const borrowed = this.#borrowed.get(group)
    return own === undefined || (borrowed !== undefined && compareAccepted(borrowed, own) > 0) ? borrowed : own
  }
}
