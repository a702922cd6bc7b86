// Serves reads at any replica (PROTOCOL 4). In a single step, the lease is checked against a clock reading taken after
// the request arrived, and the answer is read from the local state. The reply is sent once all entries that it depends
// on are committed in the same epoch. A replica without a lease first proves that its epoch is current, with a ping
// round or a log entry.
import type { ConnectionId, Index, Millis, ReadsMessage } from '@coppice/protocol'
import type { Services } from '../../services/services.ts'
import type { Lease } from '../lease.ts'
import type { Proposer } from '../writes/proposer.ts'
import { ColdReads, type Hold } from './cold-reads.ts'
import { EpochGap } from './epoch-gap.ts'
import { Ping, type PingOutcome } from './ping.ts'
import { Queries, type QueryNeeds } from './queries.ts'
import { ReadReplies } from './read-replies.ts'

type Needs = QueryNeeds & Pick<Services, 'lag' | 'random'>

export class Reads {
  readonly ping: Ping
  readonly gap: EpochGap
  readonly replies: ReadReplies
  readonly #s: Needs
  readonly #lease: Lease
  readonly #proposer: Pick<Proposer, 'barrier'>
  readonly #hold: Hold
  readonly #queries: Queries
  /**
   * The last time at which this replica knew that its state was up to date. The age that is reported for a stale read
   * is measured from this time.
   */
  #currentAt: Millis = -Infinity

  constructor(s: Needs, lease: Lease, proposer: Proposer, hold: Hold) {
    this.#s = s
    this.#lease = lease
    this.#proposer = proposer
    this.#hold = hold
    this.ping = new Ping(s)
    this.gap = new EpochGap(s, lease)
    this.replies = new ReadReplies(s)
    const cold = new ColdReads(s, this.replies, hold, (...reads) => this.onReads(...reads, true))
    this.#queries = new Queries(s, this.replies, cold, hold)
  }

  /** `mayWait` is false for reads that have already waited for the next epoch, or for a standby to catch up. */
  onReads(connection: ConnectionId, m: ReadsMessage, askedAt: Millis, mayWait: boolean): void {
    const s = this.#s
    // The clerk has seen entries that this replica does not have. Refusing the read preserves read-your-writes even if
    // the clock assumption A1 is violated.
    if (m.minEpoch > s.role.meta.epoch || m.minIndex > s.log.nextIndex)
      return this.replies.refuse(connection, m, 'behind')
    if (s.role.reloading) return this.replies.refuse(connection, m, 'retry')
    // The replica's state was discarded or must be rebuilt, so the client must ask another member.
    if (s.state.stateless || s.state.rebuildAfter !== undefined) return this.replies.refuse(connection, m, 'moved')
    if (m.stale && s.role.isStandby) return this.#answerAsStandby(connection, m, askedAt, mayWait)
    // A standby that has never caught up may have only the beginning of the log.
    if (s.role.follows) return this.replies.refuse(connection, m, 'moved')
    const leased = this.#lease.valid(s.step.now) // (a) the clock is read after the request arrived
    if (leased) this.#currentAt = s.step.now
    // PROTOCOL 10: if the caller uses a token, a stale read needs a lease or a ping round like any other read.
    // Otherwise this replica might not know that the token has been revoked.
    if (m.stale && !s.access.asks(connection))
      return this.#answer(connection, m, leased ? 0 : s.step.now - this.#currentAt, 0, askedAt)
    if (leased) return this.#answer(connection, m, 0, 0, askedAt)
    if (mayWait && this.gap.shouldWait()) return this.#hold(connection, m, 'epoch', askedAt)
    // The replica is sealed and has no lease. Only the next epoch can show which replicas are current.
    if (s.role.activated && s.role.sealed) return this.replies.refuse(connection, m, 'retry')
    if (!s.role.activated || !this.#stillChosen()) return this.replies.refuse(connection, m, 'moved')
    const own = this.replies.keep(connection, m)
    if (own !== undefined) this.ping.join((outcome) => this.#onRound(outcome, connection, own, askedAt))
  }

  /** F4: tokens count as the standby knows them, but an unknown one may have been created a moment ago. */
  #answerAsStandby(connection: ConnectionId, m: ReadsMessage, askedAt: Millis, mayWait: boolean): void {
    const { access, lag } = this.#s
    if (!mayWait || access.permitOf(connection).refusal?.why !== 'unknown')
      return this.#answer(connection, m, lag.ms!, 0, askedAt)
    const own = this.replies.keep(connection, m)
    if (own === undefined) return
    lag.afterCatchUp(() => {
      this.replies.drop(own)
      this.onReads(connection, own, askedAt, false)
    })
  }

  /** Called when the replica is sealed or its epoch changes. */
  endEpoch(): void {
    this.replies.endEpoch()
    this.ping.abort()
  }

  /**
   * Called when a ping round has ended. If the round succeeded, its reads are answered from the current state, which is
   * at least as new as the state was when the reads arrived.
   */
  #onRound(outcome: PingOutcome, connection: ConnectionId, message: ReadsMessage, askedAt: Millis): void {
    const s = this.#s
    this.replies.drop(message)
    if (outcome === 'confirmed') {
      this.#currentAt = s.step.now
      return this.#answer(connection, message, 0, 0, askedAt)
    }
    // This replica or another one is sealed, so the epoch is ending.
    if (outcome === 'refused' || !s.role.running) return this.replies.refuse(connection, message, 'retry')
    // An empty request only checks whether reads are served, which does not justify a log entry.
    if (message.count === 0) return this.replies.refuse(connection, message, 'retry')
    // Confirm the epoch through the log instead, by appending a barrier (an entry with no effect). Once the barrier is
    // committed, it proves that this epoch was still running when the barrier was appended.
    const barrier = this.#proposer.barrier()
    if (barrier !== undefined) return this.#answer(connection, message, 0, barrier + 1, askedAt)
    // Only the primary can confirm the epoch by appending a log entry, so redirect the client.
    this.replies.refuse(connection, message, 'moved')
  }

  #answer(
    connection: ConnectionId,
    m: ReadsMessage,
    ageMs: Millis,
    proof: Index = 0,
    askedAt = this.#s.step.now,
  ): void {
    const { access, due } = this.#s
    const permit = access.permitOf(connection)
    const atLeast = Math.max(proof, permit.dep)
    if (permit.refusal !== undefined) return this.replies.deny(connection, m, permit.refusal, atLeast)
    // R10: reads see the state after all entries of the log, and never a part of an entry.
    if (!due.advance() || due.isSpent) return this.#hold(connection, m, 'slice', askedAt)
    due.add(this.#queries.run(connection, m, permit, ageMs, atLeast, askedAt))
    due.advance()
  }

  /** Whether this replica's epoch is still the newest one that it knows of. */
  #stillChosen(): boolean {
    return (this.#s.role.configuration?.epoch ?? 0) <= this.#s.role.meta.epoch
  }
}
