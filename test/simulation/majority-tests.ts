// Runs sequences of events on simulated hosts inside a test.
import { allSequences } from '@coppice/sim'
import { expect } from 'vitest'
import { runSequences, sliceOf } from './majority.mjs'

/** Each part is a test, so that a slow host stays within the timeout. `--slice K/40` repeats part K. */
const PARTS = 40

/** Half of all sequences of five events. */
export function partsOfHalf(half: 0 | 1): { number: number; sequences: string[] }[] {
  const all = allSequences(5)
  const numbers = Array.from({ length: PARTS / 2 }, (_, i) => (half * PARTS) / 2 + i + 1)
  return numbers.map((number) => ({ number, sequences: sliceOf(all, number, PARTS) }))
}

/** Prints the number of sequences. Fails with the commands that replay the shortest violations. */
export async function runCleanSequences(sequences: readonly string[], seed = 1): Promise<void> {
  expect(sequences).not.toEqual([])
  const { failed, report } = await runSequences(sequences, { seed })
  expect(failed, report).toBe(0)
  process.stdout.write(`${report}\n`)
}
