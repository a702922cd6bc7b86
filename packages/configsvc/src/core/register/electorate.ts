// Counts quorums while a server is the leader (PROTOCOL P6). For all groups, the voters are those in the newest value
// of `main` that this leader has proposed.
import type { ConfigServerEntry, NodeId, Sender, ServerStore, StoreId } from '@coppice/protocol'
import { isVoter, majorityOf } from './formation.ts'
import type { Voters } from './formation.ts'

/**
 * A new config server that is catching up before it becomes a voter. It receives all messages, but its answers do not
 * count towards a quorum.
 */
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
   * The voters before the latest change. These servers still receive the newest value, so that a removed server learns
   * of its removal.
   */
  #before: readonly ConfigServerEntry[] = []

  constructor(servers: readonly ConfigServerEntry[]) {
    this.#voters = { formed: true, servers }
  }

  get servers(): readonly ConfigServerEntry[] {
    return this.#voters.servers
  }

  /** Makes `servers` the voters. Called just before a value of `main` that lists these config servers is proposed. */
  follow(servers: readonly ConfigServerEntry[]): void {
    // The same voters may have new addresses.
    if (servers.length !== this.servers.length || !servers.every((s) => this.counts(s))) this.#before = this.servers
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

  /**
   * Whether a sender's answers count towards a quorum. They count only if the sender is a voter and has the store that
   * is recorded for it.
   */
  counts(from: ServerStore): boolean {
    return isVoter(this.#voters, from)
  }

  /**
   * Whether the leader records a sender's answers. It records the answers of voters. It also records the answers of the
   * server that is being added, because those answers will count once that server is a voter.
   */
  notes(from: Sender): boolean {
    return this.counts(from) || (this.learner?.id === from.id && this.learner.storeId === from.storeId)
  }

  /** P1, P4: whether these stores are a majority. */
  isMajority(stores: ReadonlySet<StoreId>): boolean {
    return this.servers.filter((s) => stores.has(s.storeId)).length >= majorityOf(this.#voters)
  }

  /**
   * Given the number that each store has reached, such as a round number, returns the highest number that a majority of
   * the voters has reached.
   */
  majorityReached(reachedByStore: ReadonlyMap<StoreId, number>): number {
    const reached = this.servers.map((s) => reachedByStore.get(s.storeId) ?? 0).sort((a, b) => b - a)
    return reached[majorityOf(this.#voters) - 1] ?? 0
  }
}
