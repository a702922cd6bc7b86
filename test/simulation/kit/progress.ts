// The progress invariants (PROTOCOL 8, I16 to I19). They judge a cluster that is slow or overloaded, by the
// epochs that were chosen and by the latency of a client's writes. They know nothing of how the leader decides.
import type { EpochSummary, NodeId } from '@coppice/protocol'
import { check } from '@coppice/sim/internal/kit'

/** A write's start in true time, and how long its client waited. */
export interface TimedWrite {
  readonly at: number
  readonly tookMs: number
}

/** I16: a cluster in which no process dies has at most this many new epochs per minute. */
const EPOCHS_PER_MINUTE = 6

/** I16. `history` begins with the epoch that was running `ms` ago. */
export function checkEpochRate(history: readonly EpochSummary[], ms: number): void {
  const begun = history.slice(1)
  const most = EPOCHS_PER_MINUTE * Math.max(0.5, ms / 60_000)
  check(begun.length <= most, 'I16', () => `${begun.length} epochs in ${Math.round(ms)} ms: ${detailsOf(begun)}`)
}

/** I17: no healthy member is removed, whether some other server is sick or all are slow. */
export function checkOnlySickRemoved(history: readonly EpochSummary[], sick: readonly NodeId[]): void {
  for (const [i, epoch] of history.slice(1).entries()) {
    const wronged = history[i]!.members.filter((id) => !epoch.members.includes(id) && !sick.includes(id))
    check(wronged.length === 0, 'I17', () => `the healthy ${wronged.join(', ')} was removed: ${detailsOf([epoch])}`)
  }
}

/** I18: of the writes that began at `from` or later, the fraction `part` took at most `boundMs`. */
export function checkLatency(writes: readonly TimedWrite[], from: number, part: number, boundMs: number): void {
  const took = writes.flatMap(({ at, tookMs }) => (at >= from ? [tookMs] : [])).sort((a, b) => a - b)
  const ms = took[Math.ceil(part * took.length) - 1] ?? Infinity
  check(ms <= boundMs, 'I18', () => `writes after ${Math.round(from)} ms took ${Math.round(ms)} ms, not ${boundMs}`)
}

/** I19: an overload causes no new epoch. `history` begins with the epoch that was running before. */
export function checkNoFailover(history: readonly EpochSummary[]): void {
  check(history.length === 1, 'I19', () => `the overload caused a failover: ${detailsOf(history.slice(1))}`)
}

/** I19: between `from` and `to`, writes succeeded at no less than 80 % of the rate that the group can sustain. */
export function checkGoodput(writes: readonly TimedWrite[], from: number, to: number, peakPerSecond: number): void {
  const succeeded = writes.filter(({ at, tookMs }) => at >= from && at + tookMs <= to).length
  const rate = (1_000 * succeeded) / (to - from)
  check(rate >= 0.8 * peakPerSecond, 'I19', () => `${Math.round(rate)} of ${peakPerSecond} writes a second succeeded`)
}

/** I19: an overload costs nobody a lock or a session. */
export function checkStillHeld(heldByName: Readonly<Record<string, { readonly valid: boolean }>>): void {
  for (const [name, { valid }] of Object.entries(heldByName)) check(valid, 'I19', () => `the ${name} was lost`)
}

function detailsOf(epochs: readonly EpochSummary[]): string {
  return epochs.map(({ epoch, detail }) => `${epoch} (${detail})`).join(', ')
}
