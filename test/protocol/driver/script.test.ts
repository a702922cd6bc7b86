// The runner of scripts: results and failures go back into the script, and nothing is executed after a stop.
import { performerOf, runScript, type Script } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'

interface Effects {
  double(n: number): number
}
const perform = performerOf<Effects>()

function* quadruple(n: number): Script<Effects, number | string> {
  try {
    return yield* perform('double', yield* perform('double', n))
  } catch (error) {
    return (error as Error).message
  }
}

test.each([
  { how: 'returned', double: (n: number) => 2 * n, result: 12 },
  { how: 'resolved', double: async (n: number) => 2 * n, result: 12 },
  { how: 'thrown', double: () => expect.fail('no'), result: 'no' },
  { how: 'rejected', double: () => Promise.reject(new Error('no')), result: 'no' },
])('a script gets what its effect has $how', async ({ double, result }) => {
  expect(await runScript(quadruple(3), { double }, () => false)).toBe(result)
})

test('a stopped script has no further effect', async () => {
  const seen: number[] = []
  const executor = { double: async (n: number) => seen.push(n) }
  expect(await runScript(quadruple(3), executor, () => seen.length > 0)).toBeUndefined()
  expect(seen).toEqual([3])
})
