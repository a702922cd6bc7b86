// Half of all sequences of five events on three hosts. Each half has a file, so that they run in parallel.
import { allSequences } from '@coppice/sim'
import { test } from 'vitest'
import { runCleanSequences } from '../../simulation/majority-tests.js'

test('the first half of all sequences of five events keeps the rules', async () => {
  await runCleanSequences(allSequences(5).filter((_, i) => i % 2 === 0))
})
