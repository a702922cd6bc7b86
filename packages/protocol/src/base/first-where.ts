// Binary search.

/** Returns the number of the first item for which `isReached` holds. It must hold for all later ones. */
export function firstWhere<T>(items: readonly T[], isReached: (item: T) => boolean): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isReached(items[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}
