// `coppice recover` in the simulator: a survivor never claims more than it has, and the rebuilt cluster serves it.
import { expect, test } from 'vitest'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runRecovery } from '../../simulation/recovery.ts'
import { rounds } from '../../kit/index.mjs'

const SEEDS = rounds(24, 1_000)

test('a recovery from a member, a former member or a spare loses no write that it claims', async () => {
  const outcomes = new Set<unknown>()
  let lossless = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const result = await runRecovery(seed, { bytes: nodeBytes, text: nodeText })
    expect(result.violation, `seed ${seed}`).toBeUndefined()
    outcomes.add(result.standing)
    if (result.lossless) lossless++
  }
  expect([...outcomes].sort()).toEqual(['former', 'member', 'spare'])
  expect(lossless).toBeGreaterThan(SEEDS / 4)
})
