// Election of the config leader (PROTOCOL P2, P5): pre-vote, then promises for one ballot, with
// randomised timeouts. The acceptor side of an election is acceptor.ts; what a leader does is
// leadership.ts.
import { assert } from '@coppice/protocol'
import type {
  Ballot,
  ElectionParams,
  Millis,
  NodeId,
  SeededRandom,
  Sender,
  ServerStore,
  LatestVoters,
} from '@coppice/protocol'
import { MAX_TIMEOUT_FACTOR, SUCCESSION_MS } from '../tuning.ts'
import { roundAbove, sameBallot } from './ballot.ts'
import { divergedFrom, isVoter, majorityOf, tally } from './formation.ts'
import type { Promised, Voters, Won } from './formation.ts'
import type { OwnHealth } from '../liveness/own-health.ts'
import type { Outbox } from '../outbox.ts'

export interface ElectionHost {
  readonly self: ServerStore
  readonly peers: readonly { readonly id: NodeId; readonly address: string }[]
  readonly params: ElectionParams
  readonly random: SeededRandom
  /** M5: a number in [0, 1) that this process has drawn at its start. */
  readonly incarnation: number
  readonly health: OwnHealth
  /** Highest ballot this server's own acceptor promised. */
  readonly promised: Ballot
  readonly voters: Voters
  /**
   * The voters in the newest value of `main` that this server has accepted. They are sent with vote requests, for
   * servers that missed that value.
   */
  readonly standing: LatestVoters
  /** Returns the voters in this server's value of `main` or in the candidate's value, whichever is newer. */
  votersBy(latestVoters: LatestVoters): Voters
  /** The process is shutting down, and must not become the leader. */
  readonly leaving: boolean
  /**
   * Asks the other config servers for the chosen register values. A server without a vote does this instead of becoming
   * a candidate.
   */
  askChosen(): void
  readonly out: Outbox
  /** Makes this server's acceptor promise `ballot`, and calls `then` when that is durable. */
  promiseOwn(ballot: Ballot, then: (promised: Promised) => void): void
  onElected(ballot: Ballot, won: Won): void
}

type Role =
  | { readonly kind: 'follower' }
  | { readonly kind: 'preCandidate'; readonly round: number; readonly granted: Set<NodeId> }
  | {
      readonly kind: 'candidate'
      readonly ballot: Ballot
      readonly promises: Map<NodeId, Promised>
      /** The servers that are asked for a promise. The set grows when a promise names newer config servers. */
      readonly asked: Set<NodeId>
      repeatAt: Millis
    }
  | { readonly kind: 'leader'; readonly ballot: Ballot }

export class Election {
  /** Whether the leader reported an overload in its last heartbeat. */
  isLeaderOverloaded = false
  /** M6: the voters whose promises came from another history, since this server last had a leader. */
  diverged: readonly NodeId[] = []
  #role: Role = { kind: 'follower' }
  /** The time at which this server becomes a candidate, unless a leader's message arrives first. */
  #deadline: Millis
  /** The last known leader, and the time of its last message. */
  #lastLeaderContact: { readonly id: NodeId; readonly at: Millis } | undefined
  /** Whether the gap between the leader's last two messages was more than twice the regular heartbeat interval. */
  #leaderIsIdle = false
  /** The highest ballot round that other acceptors have reported. This server's next candidacy uses a higher round. */
  #highestRound = 0
  readonly #host: ElectionHost

  constructor(host: ElectionHost, now: Millis) {
    this.#host = host
    // The first election can start early without risk, because servers that already have a leader reject the pre-vote.
    this.#deadline = now + host.random.between(host.params.heartbeatMs, host.params.timeoutMs)
  }

  get isLeader(): boolean {
    return this.#role.kind === 'leader'
  }

  /** Whether this server follows a leader that has slowed its heartbeat. */
  get followsIdleLeader(): boolean {
    return this.#role.kind === 'follower' && this.#leaderIsIdle
  }

  get wakeAt(): Millis {
    if (this.#role.kind === 'leader') return Infinity
    return this.#role.kind === 'candidate' ? Math.min(this.#role.repeatAt, this.#deadline) : this.#deadline
  }

  /** The leader as far as this server knows, or '' if none has been seen recently. */
  leaderHint(now: Millis): NodeId {
    if (this.#role.kind === 'leader') return this.#host.self.id
    if (this.#lastLeaderContact === undefined || now - this.#lastLeaderContact.at > 2 * this.#host.params.stepDownMs)
      return ''
    return this.#lastLeaderContact.id
  }

  onTick(now: Millis): void {
    if (this.#role.kind === 'leader') return
    // S1: a follower waits as long as the leader may, and then for a random time.
    if (now >= this.#deadline && this.#role.kind === 'follower' && now < this.#leaderDueAt)
      this.#deadline = this.#leaderDueAt + this.#host.random.between(0, this.#host.params.timeoutMs)
    if (now >= this.#deadline) return this.#stand(now)
    if (this.#role.kind === 'candidate' && now >= this.#role.repeatAt) this.#sendPrepare(now)
  }

  /** Records a message from a leader whose ballot this server's acceptor has not rejected. */
  onLeader(now: Millis, id: NodeId): void {
    this.#leaderIsIdle = now - (this.#lastLeaderContact?.at ?? now) > 2 * this.#host.params.heartbeatMs
    this.#lastLeaderContact = { id, at: now }
    this.diverged = []
    if (id === this.#host.self.id) return
    this.#follow(now)
  }

  /**
   * Records another server's hint about the leader. The hint is passed on to clients and replicas, but does not delay
   * an election.
   */
  onHint(now: Millis, id: NodeId): void {
    this.#lastLeaderContact = { id, at: now }
  }

  /**
   * Called when this server has promised another candidate's ballot. Restarts the election timeout, to give that
   * candidate time to win.
   */
  onPromisedOther(now: Millis): void {
    this.#follow(now)
  }

  /** Called when an acceptor has rejected this server's ballot because it has promised a higher one. */
  onRefused(now: Millis, ballot: Ballot, promised: Ballot): void {
    this.#highestRound = Math.max(this.#highestRound, promised.round)
    if (this.#role.kind === 'candidate' && sameBallot(this.#role.ballot, ballot)) this.#follow(now)
  }

  /**
   * Called when this server has stepped down. `soon` means that no other leader is known, so this server may become a
   * candidate again immediately, with a higher ballot.
   */
  stepDown(now: Millis, soon: boolean): void {
    this.#role = { kind: 'follower' }
    const { heartbeatMs } = this.#host.params
    this.#deadline = now + (soon ? this.#host.random.between(heartbeatMs / 2, heartbeatMs) : this.#timeout(now))
  }

  /**
   * P5: starts an ordinary election at the request of a departing leader. The pre-vote is skipped, because there is no
   * leader to disturb.
   */
  standAtOnce(now: Millis): void {
    if (this.#role.kind !== 'leader' && isVoter(this.#host.voters, this.#host.self)) this.#campaign(now)
  }

  /**
   * P5: a voter's port refuses connections. If it was the leader, the others stand in turn without awaiting the timeout.
   * The pre-vote fails unless a majority has lost the leader too.
   */
  onExit(now: Millis, id: NodeId): void {
    if (this.#role.kind !== 'follower' || this.#lastLeaderContact?.id !== id) return
    this.#lastLeaderContact = undefined
    const { promised, self, voters } = this.#host
    // A successor is already being elected.
    if (promised.node !== id) return
    const turn = voters.servers.filter((s) => s.id !== id && s.id < self.id).length
    this.#deadline = Math.min(this.#deadline, now + turn * SUCCESSION_MS)
  }

  onPreVoteReply(now: Millis, from: Sender, round: number, granted: boolean): void {
    if (this.#role.kind !== 'preCandidate' || this.#role.round !== round) return
    // Count only votes from voters. A server whose store differs from the recorded one has lost its promises, so it is
    // not a voter.
    if (!granted || !isVoter(this.#host.voters, from)) return
    this.#role.granted.add(from.id)
    if (this.#role.granted.size >= majorityOf(this.#host.voters)) this.#campaign(now)
  }

  onPromise(now: Millis, from: NodeId, ballot: Ballot, promised: Promised): void {
    if (this.#role.kind !== 'candidate' || !sameBallot(this.#role.ballot, ballot)) return
    this.#role.promises.set(from, promised)
    const won = tally(this.#role.promises, this.#host.peers, this.#host.self)
    if (won.kind === 'noVote') return this.#follow(now)
    if (won.kind === 'waiting') {
      const own = this.#role.promises.get(this.#host.self.id)
      const diverged = own === undefined ? [] : divergedFrom(own, this.#role.promises)
      if (diverged.length > 0) this.diverged = diverged
      return this.#askMore(now, won.voters)
    }
    this.#role = { kind: 'leader', ballot }
    this.#deadline = now
    this.#host.onElected(ballot, won)
  }

  /** The answer to a pre-vote. */
  wouldVote(now: Millis, from: Sender, latestVoters: LatestVoters): boolean {
    if (this.#role.kind === 'leader') return false
    // Deny the pre-vote to a server that was wiped or removed, so that it cannot disturb the voters with an election.
    if (!isVoter(this.#host.votersBy(latestVoters), from)) return false
    // P5: reject the pre-vote while the leader is responsive. The exception is a pre-vote from the leader itself, which
    // may ask after it has stepped down.
    const contact = this.#lastLeaderContact
    return contact === undefined || contact.id === from.id || now >= this.#leaderDueAt
  }

  /** The time from which the silence of another server that leads counts as a failure. */
  get #leaderDueAt(): Millis {
    const { health, params, self } = this.#host
    const { id, at = -Infinity } = this.#lastLeaderContact ?? {}
    return id === self.id ? -Infinity : at + health.timeoutMs(params.timeoutMs, at, this.isLeaderOverloaded)
  }

  #follow(now: Millis): void {
    assert(this.#role.kind !== 'leader', 'a leader steps down before it follows')
    this.#role = { kind: 'follower' }
    this.#deadline = now + this.#timeout(now)
  }

  /**
   * P5: starts a pre-vote, which asks whether an election could succeed. A pre-vote does not raise any ballot, so it
   * cannot depose a working leader.
   */
  #stand(now: Millis): void {
    this.#deadline = now + this.#timeout(now)
    if (this.#host.leaving) return
    // This server has no vote: it was removed, has not been added yet, or has a store other than the recorded one. A
    // server that has lost its store never votes again under the same id.
    if (!isVoter(this.#host.voters, this.#host.self)) {
      this.#role = { kind: 'follower' }
      return this.#host.askChosen()
    }
    const round = Math.max(this.#highestRound, this.#host.promised.round) + 1
    this.#role = { kind: 'preCandidate', round, granted: new Set([this.#host.self.id]) }
    if (majorityOf(this.#host.voters) === 1) return this.#campaign(now)
    for (const { id } of this.#host.voters.servers) {
      if (id !== this.#host.self.id) this.#host.out.send(id, { kind: 'preVote', round, standing: this.#host.standing })
    }
  }

  #campaign(now: Millis): void {
    const round = roundAbove(Math.max(this.#highestRound, this.#host.promised.round), this.#host.incarnation)
    const ballot = { round, node: this.#host.self.id }
    const asked = new Set(this.#host.voters.servers.map((s) => s.id))
    this.#role = { kind: 'candidate', ballot, promises: new Map(), asked, repeatAt: Infinity }
    this.#deadline = now + this.#timeout(now)
    // The server's own promise is durable before the ballot is sent, so that it cannot reuse the ballot after a
    // restart.
    this.#host.promiseOwn(ballot, (promised) => {
      if (this.#role.kind !== 'candidate' || !sameBallot(this.#role.ballot, ballot)) return
      this.#sendPrepare(now)
      this.onPromise(now, this.#host.self.id, ballot, promised)
    })
  }

  #sendPrepare(now: Millis): void {
    if (this.#role.kind !== 'candidate') return
    this.#role.repeatAt = now + this.#host.params.heartbeatMs
    const { asked, promises, ballot } = this.#role
    for (const id of asked) {
      if (id !== this.#host.self.id && !promises.has(id)) {
        this.#host.out.send(id, { kind: 'prepare', ballot, standing: this.#host.standing })
      }
    }
  }

  /**
   * P6: asks additional voters for their promises. A promise can reveal config servers that were added without this
   * candidate's knowledge.
   */
  #askMore(now: Millis, voters: Voters): void {
    if (this.#role.kind !== 'candidate') return
    const { asked } = this.#role
    const more = voters.servers.filter((s) => !asked.has(s.id))
    for (const s of more) asked.add(s.id)
    if (more.length > 0) this.#sendPrepare(now)
  }

  /**
   * P5: returns a random election timeout, uniform in [timeoutMs, 2 × timeoutMs). The range is scaled up while the disk
   * is slow, because an election needs two durable writes in a row.
   */
  #timeout(now: Millis): Millis {
    const base = this.#host.params.timeoutMs
    const slow = Math.min(10 * this.#host.health.writes.over(now).max, MAX_TIMEOUT_FACTOR * base)
    const least = Math.max(base, slow)
    return this.#host.random.between(least, 2 * least)
  }
}
