// Half of all sequences of five events on three hosts. Each half has a file, so that they run in parallel.
import { test } from 'vitest'
import { partsOfHalf, runCleanSequences } from '../../simulation/majority-tests.js'

test.each(partsOfHalf(0))('the sequences of five events in part $number keep the rules', async ({ sequences }) => {
  await runCleanSequences(sequences)
})
