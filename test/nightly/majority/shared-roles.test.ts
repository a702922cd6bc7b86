// Every sequence of five events on three hosts, with the config leader and the primary on one host.
import { allSequences } from '@coppice/sim'
import { test } from 'vitest'
import { runCleanSequences } from '../../simulation/majority-tests.js'

test('every sequence of five events keeps both rules', async () => {
  await runCleanSequences(allSequences(5).filter((sequence) => sequence.startsWith('primary=1')))
})
