// Rules D1–D7 (PROTOCOL 5): how a target T catches up to the end of the log of a sealed source S. The caller must
// ensure D2, by planning only for an ENTER whose epoch it has promised.
import { epochAt } from '@coppice/protocol'
import type { Index, Lineage } from '@coppice/protocol'

/** The sealed member whose log the others adopt. */
export interface DeltaSource {
  readonly cluster?: string
  /** The digest of the source's state machine. */
  readonly digest?: string
  readonly lineage: Lineage
  readonly next: Index
  /**
   * The lowest index that can be transferred, either from the source or from a sealed member with the same log (D6).
   */
  readonly base: Index
}
/** The member whose log must be made equal to the source's log. */
export interface DeltaTarget {
  readonly cluster?: string
  readonly digest?: string
  readonly lineage: Lineage
  readonly next: Index
  /** The lowest index that the target can roll back to, which is the index of its snapshot (D5). */
  readonly base: Index
  /** The commit index that the target knows. */
  readonly commit: Index
}
/**
 * `d` is the end of the two logs' common prefix. `ship` is the range [from, to) of the source's log that is sent to the
 * target.
 */
export type DeltaPlan =
  | { readonly action: 'none'; readonly d: Index }
  | { readonly action: 'delta' | 'truncate+delta'; readonly d: Index; readonly ship: readonly [Index, Index] }
  | { readonly action: 'full'; readonly d: Index; readonly why: string }
  /**
   * `alarm` is true if the target holds committed entries that the source lacks. Such a data loss is never repaired
   * automatically (D4).
   */
  | { readonly action: 'refuse'; readonly why: string; readonly alarm: boolean; readonly d?: Index }

/** Plans how the target's log is made to end exactly where the sealed source's log ends (D1–D7). */
export function planDelta(source: DeltaSource, target: DeltaTarget): DeltaPlan {
  // D1: the log of another cluster or state machine uses the same indexes for different operations.
  if (source.cluster !== target.cluster) return refuse('cluster id differs')
  if (source.digest !== target.digest) return refuse('state machine digest differs')
  // D3: every epoch has exactly one starting state, so an (epoch, index) pair identifies a log prefix. If an epoch has
  // two different starts, the logs cannot be compared.
  const twice = epochWithTwoStarts(source.lineage, target.lineage)
  if (twice !== undefined)
    return refuse(`epoch ${twice} has two different starts: one-checkpoint-per-epoch rule was broken`)
  const d = agreement(source, target)
  // D4: the source lacks entries that the target knows to be committed.
  if (d < Math.min(target.commit, target.next)) {
    return { action: 'refuse', why: 'divergence below a committed index: data loss suspected', alarm: true, d }
  }
  if (d === source.next && d === target.next) return { action: 'none', d }
  // D5: to roll its state back to `d`, the target needs a snapshot at or below `d`.
  if (target.next !== d && target.base > d) return { action: 'full', d, why: 'T cannot roll back to d' }
  // D6: every source has compacted its log beyond `d`.
  if (d < source.next && source.base > d) return { action: 'full', d, why: 'S has compacted past d' }
  if (target.next === 0) return { action: 'full', d, why: 'T holds nothing' }
  return { action: target.next > d ? 'truncate+delta' : 'delta', d, ship: [d, source.next] }
}

function refuse(why: string): DeltaPlan {
  return { action: 'refuse', why, alarm: false }
}

function epochWithTwoStarts(a: Lineage, b: Lineage): number | undefined {
  for (const [epoch, start] of a) for (const [other, its] of b) if (epoch === other && start !== its) return epoch
  return undefined
}

/**
 * D3: returns the length d of the common prefix. This is the largest d, up to the end of the shorter log, for which d =
 * 0 or both logs have the same epoch at d − 1.
 */
function agreement(source: DeltaSource, target: DeltaTarget): Index {
  let d = Math.min(source.next, target.next)
  while (d > 0) {
    const s = epochAt(source.lineage, d - 1)
    const t = epochAt(target.lineage, d - 1)
    if (s === -1 || t === -1) return 0
    if (s === t) return d
    // Epochs never decrease along a log, so all entries of the higher epoch lie beyond the common prefix. Skip back to
    // the start of that epoch.
    d = segmentStart(s > t ? source.lineage : target.lineage, d - 1)
  }
  return 0
}

/** Returns the start index of the epoch that contains `index`. */
export function segmentStart(lineage: Lineage, index: Index): Index {
  for (let i = lineage.length - 1; i >= 0; i--) if (lineage[i]![1] <= index) return lineage[i]![1]
  return 0
}
