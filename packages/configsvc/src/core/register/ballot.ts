// The totally ordered ballots of the config servers' Paxos (PROTOCOL 1). A ballot belongs to one candidacy of one
// server.
import type { Accepted, Ballot } from '@coppice/protocol'

/** Below every ballot of a candidate. */
export const ZERO_BALLOT: Ballot = { round: 0, node: '' }

/** Negative, zero or positive as `a` is below, equal to or above `b`. */
export function compareBallots(a: Ballot, b: Ballot): number {
  if (a.round !== b.round) return a.round - b.round
  if (a.node === b.node) return 0
  return a.node < b.node ? -1 : 1
}

/** Whether both are the same ballot. */
export function sameBallot(a: Ballot, b: Ballot): boolean {
  return a.round === b.round && a.node === b.node
}

/** The number of rounds among which a candidate draws its own. Safe integers last for 900 million elections. */
const ROUNDS_PER_ELECTION = 10_000_000

/**
 * M5: returns a round above `highest`, whose last digits are given by `random` in [0, 1). Two processes with copies of
 * one store thus use different ballots, in a form that every release can store and compare.
 */
export function roundAbove(highest: number, random: number): number {
  return (
    (Math.floor(highest / ROUNDS_PER_ELECTION) + 1) * ROUNDS_PER_ELECTION + Math.floor(random * ROUNDS_PER_ELECTION)
  )
}

/** P2: orders the accepted values of one register. */
export function compareAccepted(a: Omit<Accepted, 'value'>, b: Omit<Accepted, 'value'>): number {
  return compareBallots(a.ballot, b.ballot) || a.version - b.version
}
