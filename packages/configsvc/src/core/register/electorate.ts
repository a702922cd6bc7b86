// Counts quorums while a server is the leader (PROTOCOL P6). For all groups, the voters are those in the newest value
// of `main` that this leader has proposed.
import type { ConfigServerEntry, NodeId, Sender, ServerStore, StoreId } from '@coppice/protocol'
import { isVoter, majorityOf } from './formation.js'
import type { Voters } from './formation.js'

/** A server that catches up before it is added. It receives all messages, but its answers do not count. */
export interface Learner {
  readonly id: NodeId
  readonly address: string
  /** The learner's store id, once it has answered. Answers with another store id come from another server. */
  storeId: StoreId | undefined
}

export class Electorate {
  learner: Learner | undefined
  #voters: Voters
  /**
   * The voters of the previous value. These servers also receive the newest value, so that removed ones learn of their
   * removal.
   */
  #before: readonly ConfigServerEntry[] = []

  constructor(servers: readonly ConfigServerEntry[]) {
    this.#voters = { formed: true, servers }
  }

  get servers(): readonly ConfigServerEntry[] {
    return this.#voters.servers
  }

  /** A value of `main` is about to be proposed: from now on its config servers count. */
  follow(servers: readonly ConfigServerEntry[]): void {
    if (servers.length === this.servers.length && servers.every((s) => this.counts(s))) return
    this.#before = this.servers
    this.#voters = { formed: true, servers }
    if (this.learner !== undefined && servers.some((s) => s.id === this.learner!.id)) this.learner = undefined
  }

  /** Stops sending to removed servers, once the change is complete. */
  forgetLeft(): void {
    this.#before = []
  }

  /** The recipients of proposals and rounds. */
  get audience(): readonly NodeId[] {
    const ids = [...this.servers, ...this.#before].map((s) => s.id)
    return [...new Set(this.learner === undefined ? ids : [...ids, this.learner.id])]
  }

  /** Whether a sender's answers count: only the recorded store of a config server does. */
  counts(from: ServerStore): boolean {
    return isVoter(this.#voters, from)
  }

  /**
   * Whether a sender's answers are recorded. They are recorded for voters, and also for the learner, because its
   * answers count once it becomes a voter.
   */
  notes(from: Sender): boolean {
    return this.counts(from) || (this.learner?.id === from.id && this.learner.storeId === from.storeId)
  }

  /** P1, P4: whether these stores are a majority. */
  isMajority(stores: ReadonlySet<StoreId>): boolean {
    return this.servers.filter((s) => stores.has(s.storeId)).length >= majorityOf(this.#voters)
  }

  /** Returns the highest number that a majority of the voters has reached. */
  majorityReached(reachedByStore: ReadonlyMap<StoreId, number>): number {
    const reached = this.servers.map((s) => reachedByStore.get(s.storeId) ?? 0).sort((a, b) => b - a)
    return reached[majorityOf(this.#voters) - 1] ?? 0
  }
}
