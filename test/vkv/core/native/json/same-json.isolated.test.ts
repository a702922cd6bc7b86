// The store compares JSON as `JSON.parse` and deep equality do. The nightly tier repeats this on every supported Node.
import { expect, test } from 'vitest'
import { runNode } from '../../../../kit/command.mjs'
import { rounds } from '../../../../kit/index.mjs'

test("the store's verdict on two texts is that of JSON.parse and deep equality", async () => {
  const pairs = rounds(20, 2_000) * 1_000
  const { out, err } = await runNode(['test/oracles/json-verdicts.mjs', '1', String(pairs)])
  expect(err).toBe('')
  const { wrong, equal } = JSON.parse(out)
  expect(wrong).toEqual([])
  expect(Math.min(equal, pairs - equal)).toBeGreaterThan(pairs / 4)
})
