// Measures how steady a throughput was: how far its worst second is below the median, and how long it stayed below half
// the median.
import { median } from '../base/stats.js'

export interface Steadiness {
  readonly medianPerSecond: number
  readonly minPerSecond: number
  readonly maxPerSecond: number
  /** The index of the worst second, and its shortfall as a share of the median. */
  readonly worstSecond: number
  readonly largestDip: number
  /** The longest run of consecutive seconds below half the median. */
  readonly longestBelowHalf: number
}

export function steadinessOf(perSecond: readonly number[]): Steadiness {
  const middle = median(perSecond)
  const least = Math.min(...perSecond)
  let longest = 0
  let below = 0
  for (const operations of perSecond) {
    below = operations < middle / 2 ? below + 1 : 0
    longest = Math.max(longest, below)
  }
  return {
    medianPerSecond: middle,
    minPerSecond: least,
    maxPerSecond: Math.max(...perSecond),
    worstSecond: perSecond.indexOf(least),
    largestDip: middle === 0 ? 0 : 1 - least / middle,
    longestBelowHalf: longest,
  }
}
