// Runs sequences of events on simulated hosts inside a test.
import { expect, test } from 'vitest'
import { runSequences, sliceOf } from './majority/run-many.ts'

/** This many keep a test within its timeout, also in the background. */
const PER_TEST = 250

/** Defines the tests of a long list of sequences. */
export function testSequences(sequences: readonly string[]): void {
  const parts = Math.ceil(sequences.length / PER_TEST)
  test.each(Array.from({ length: parts }, (_, i) => i + 1))(
    `the sequences in part %i of ${parts} keep the rules`,
    (part) => runCleanSequences(sliceOf(sequences, part, parts)),
  )
}

/** Prints the number of sequences. Fails with the commands that replay the shortest violations. */
export async function runCleanSequences(sequences: readonly string[], seed = 1): Promise<void> {
  expect(sequences).not.toEqual([])
  const { failed, report } = await runSequences(sequences, { seed })
  expect(failed, report).toBe(0)
  process.stdout.write(`${report}\n`)
}
