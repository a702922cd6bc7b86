// Finds a longest increasing subsequence, which identifies the elements that a reordering left in place.

/** Returns a longest subsequence of `items` whose ranks strictly increase. */
export function longestIncreasing<T>(items: readonly T[], rankOf: (item: T) => number): readonly T[] {
  // `ends[n]` is the position of the lowest-ranked item that ends an increasing subsequence of length n + 1.
  const ends: number[] = []
  const previous = items.map((item, i) => {
    const rank = rankOf(item)
    let low = 0
    let high = ends.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (rankOf(items[ends[middle]!]!) < rank) low = middle + 1
      else high = middle
    }
    ends[low] = i
    return low === 0 ? -1 : ends[low - 1]!
  })
  const found: T[] = []
  for (let at = ends.at(-1) ?? -1; at >= 0; at = previous[at]!) found.push(items[at]!)
  return found.reverse()
}
