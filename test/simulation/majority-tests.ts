// Runs sequences of events on simulated hosts inside a test.
import { expect } from 'vitest'
import { runSequences } from './majority.mjs'

/** Prints the number of sequences. Fails with the commands that replay the shortest violations. */
export async function runCleanSequences(sequences: readonly string[], seed = 1): Promise<void> {
  expect(sequences).not.toEqual([])
  const { failed, report } = await runSequences(sequences, { seed })
  expect(failed, report).toBe(0)
  process.stdout.write(`${report}\n`)
}
