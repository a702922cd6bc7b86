// The Paxos acceptor (PROTOCOL 1). It holds this server's promise, which covers all groups, and the accepted value of
// each group. Each result lists disk writes and a reply. The caller sends the reply only after those writes are
// durable.
import type { Accepted, Ballot, ConfigState, ConfigToConfig, GroupName } from '@coppice/protocol'
import { compareBallots, sameBallot } from './ballot.ts'
import type { RecoveredRegister, RegisterWrite } from '../io.ts'

/** `reply` is sent only when `writes`, and all earlier writes, are durable. */
export interface AcceptorAnswer {
  readonly writes: readonly RegisterWrite[]
  readonly reply: ConfigToConfig
}

const NOTHING: readonly RegisterWrite[] = []

export class Acceptor {
  /** The highest promised ballot, which never decreases. */
  promised: Ballot
  /** Newest value accepted in each group, by (ballot, version). */
  readonly acceptedByGroup = new Map<GroupName, Accepted>()

  constructor(recovered: RecoveredRegister) {
    this.promised = recovered.promised
    for (const a of recovered.accepted) {
      this.acceptedByGroup.set(a.value.group, a)
      // Accepting a value implies a promise for its ballot.
      if (compareBallots(a.ballot, this.promised) > 0) this.promised = a.ballot
    }
  }

  /**
   * Handles a candidate's request for a promise. `address` is this server's address, which the candidate records in the
   * first register value if it forms a new cluster. `accepted` may include values that this store has forgotten (M3).
   */
  onPrepare(ballot: Ballot, address: string, accepted = [...this.acceptedByGroup.values()]): AcceptorAnswer {
    // Reject a ballot below the promised one, because the leader with the promised ballot may rely on this acceptor.
    if (compareBallots(ballot, this.promised) < 0) return this.#refuse(ballot)
    const writes = this.promise(ballot)
    return { writes, reply: { kind: 'promise', ballot, formed: accepted.length > 0, address, accepted } }
  }

  /** Handles a leader's proposal. A delayed duplicate of an older version gets no reply. */
  onPropose(ballot: Ballot, version: number, value: ConfigState): AcceptorAnswer | undefined {
    if (compareBallots(ballot, this.promised) < 0) return this.#refuse(ballot)
    const { group } = value
    const reply: ConfigToConfig = { kind: 'accepted', ballot, group, version }
    const held = this.acceptedByGroup.get(group)
    if (held !== undefined && sameBallot(held.ballot, ballot)) {
      // Ignore an older version. Within one ballot, an older version was already chosen before the newer one was
      // proposed.
      if (held.version > version) return undefined
      // P1: one value per (ballot, version), so this is the same value again.
      if (held.version === version) return { writes: NOTHING, reply }
    }
    const accepted: Accepted = { ballot, version, value }
    const writes = [...this.promise(ballot), { kind: 'accepted', group, accepted } as const]
    this.acceptedByGroup.set(group, accepted)
    return { writes, reply }
  }

  /**
   * P4: handles the leader's confirm round. The round is acknowledged unless this acceptor has promised a higher
   * ballot. The acceptor also learns from the round which versions are chosen.
   */
  onConfirm(
    ballot: Ballot,
    round: number,
    chosen: readonly (readonly [GroupName, number])[],
  ): AcceptorAnswer & { readonly learned: readonly ConfigState[] } {
    if (compareBallots(ballot, this.promised) < 0) return { ...this.#refuse(ballot), learned: [] } // P4: not while promised is higher
    const writes = this.promise(ballot)
    const learned: ConfigState[] = []
    const missing: GroupName[] = []
    for (const [group, version] of chosen) {
      const held = this.acceptedByGroup.get(group)
      // A value accepted in another ballot may differ from the chosen one of the same version.
      if (held === undefined || !sameBallot(held.ballot, ballot) || held.version < version) missing.push(group)
      else if (held.version === version) learned.push(held.value)
    }
    return { writes, reply: { kind: 'confirmed', ballot, round, missing }, learned }
  }

  /** Raises the promise to `ballot`, unless it is higher already. */
  promise(ballot: Ballot): readonly RegisterWrite[] {
    if (compareBallots(ballot, this.promised) <= 0) return NOTHING
    this.promised = ballot
    return [{ kind: 'promised', ballot }]
  }

  #refuse(ballot: Ballot): AcceptorAnswer {
    return { writes: NOTHING, reply: { kind: 'ballotRefused', ballot, promised: this.promised } }
  }
}
