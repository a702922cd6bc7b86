// Numbers for the ids that test helpers make up. Each test file counts from 1, so that its ids do not depend on the
// files that its worker has run before.
import { expect } from 'vitest'

const counts = new Map<string, number>()

/** Each `series` is counted separately. */
export function nextNumber(series: string): number {
  const key = `${expect.getState().testPath} ${series}`
  const count = (counts.get(key) ?? 0) + 1
  counts.set(key, count)
  return count
}
