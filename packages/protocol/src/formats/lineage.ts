// A lineage is the list of a log's epochs, each with the index of its first entry (PROTOCOL 5). The list is sorted by
// epoch. An epoch that wrote no entries has the same start index as the next epoch.
import type { Epoch, Index } from '../cluster/ids.ts'

/** [epoch, start]: entries from `start` up to the next element's start were written in `epoch`. */
export type LineageEntry = readonly [epoch: Epoch, start: Index]
/** Epochs of a log, ascending, each with the index at which it begins. */
export type Lineage = readonly LineageEntry[]

/**
 * The size of a range of indexes that no log fills. In the data of releases up to 0.10.0, each restore has continued the
 * log in the next such range.
 */
export const INDEXES_OF_A_LIFE = 2 ** 44

/**
 * The lineage (the list of epochs and their start indexes) of a new data directory. The log holds only the genesis
 * entry, which has index 0 and belongs to epoch 0.
 */
export const GENESIS_LINEAGE: Lineage = [[0, 0]]
/** The nextIndex of a freshly formatted store, whose log contains only the genesis entry. */
export const GENESIS_NEXT: Index = 1

/** Returns the epoch that wrote the entry at `index`, or -1 if the lineage's first epoch starts after `index`. */
export function epochAt(lineage: Lineage, index: Index): Epoch {
  for (let i = lineage.length - 1; i >= 0; i--) {
    const [epoch, start] = lineage[i]!
    if (start <= index) return epoch
  }
  return -1
}

/** Returns the newest epoch of a lineage with its start index, or [-1, 0] if the lineage is empty. */
export function lastOf(lineage: Lineage): LineageEntry {
  return lineage.length === 0 ? [-1, 0] : lineage[lineage.length - 1]!
}
