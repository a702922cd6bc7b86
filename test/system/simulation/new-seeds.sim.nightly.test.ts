// Runs simulator seeds that are derived from the date, so that every night tries new ones. Half of them have value files.
import { beforeAll, test } from 'vitest'
import { firstNewSeed, rounds } from '../../kit/index.mjs'
import { runCleanSeed } from '../../simulation/clean-run.ts'

const FIRST = firstNewSeed()
const PER_TEST = 50
const TESTS = rounds(3, 20)

beforeAll(() => {
  process.stdout.write(`  new simulator seeds: ${FIRST} to ${FIRST + TESTS * PER_TEST - 1}\n`)
})

test.each(Array.from({ length: TESTS }, (_, i) => FIRST + i * PER_TEST))(
  `${PER_TEST} seeds from %i hold every invariant`,
  async (from) => {
    for (let seed = from; seed < from + PER_TEST; seed++)
      await runCleanSeed(seed, seed % 2 === 0 ? { valueFiles: true } : {})
  },
)
