// Defines tests that run combinations of the damage oracle.
import { afterAll, test } from 'vitest'
import { DamageOracle } from './oracle.mjs'

/** The first test of a fixture also writes it. */
const TIMEOUT_MS = 600_000

export function testDamage(names: readonly string[], seed: number): void {
  const oracle = new DamageOracle(seed)
  afterAll(() => oracle.close())
  test.each(names)(
    `the store equals the model, and heals, in "%s" with seed ${seed}`,
    { timeout: TIMEOUT_MS },
    (name) => oracle.run(name),
  )
}
