// The programs of CI would have found the regressions of 0.6.0. A change to the generator must not lose that power.
import { expect, test } from 'vitest'
import { check, CI_PLAN } from '../../oracles/releases/check.js'
import { isUnexplained } from '../../oracles/releases/compare.mjs'
import { listedAs } from '../../oracles/releases/listed.mjs'

test('the programs of CI find the regressions from 0.5.0 to 0.6.0', async () => {
  const { differences } = await check('0.5.0', '0.6.0', CI_PLAN)
  // A regression is the reverse of the correction that is listed for the next release.
  const corrections = differences.filter(isUnexplained).map((each) => {
    const reversed = { ...each, older: each.newer, newer: each.older, olderRun: each.newerRun, newerRun: each.olderRun }
    return listedAs(reversed, '0.6.0', '0.7.0')?.name
  })
  expect(corrections).toEqual(
    expect.arrayContaining([
      'second parse',
      'lost fields',
      'effects behind a lost one',
      'own ttl of a registered key',
      'order of permits',
      'waiting for any write',
    ]),
  )
})
