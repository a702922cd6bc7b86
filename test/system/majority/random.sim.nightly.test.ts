// Longer sequences with up to five hosts, spares, several groups and evictions. Every night tries new ones.
import { test } from 'vitest'
import { randomLosses, randomSequence, randomSplit } from '../../simulation/majority/generate.ts'
import { firstNewSeed, rounds } from '../../kit/index.mjs'
import { runCleanSequences } from '../../simulation/majority-tests.ts'

test('random sequences keep the rules', async () => {
  const first = firstNewSeed()
  await runCleanSequences(
    Array.from({ length: rounds(300, 3_000) }, (_, i) => randomSequence(first + i)),
    first,
  )
})

test('after random events, every set of hosts that is said to be allowed to fail can fail', async () => {
  const first = firstNewSeed()
  await runCleanSequences(
    Array.from({ length: rounds(100, 1_000) }, (_, i) => randomLosses(first + i)),
    first,
  )
})

test('after an older disk has joined a host that was down, the history of the majority continues', async () => {
  await runCleanSequences(Array.from({ length: 60 }, (_, i) => randomSplit(1 + i)))
})
