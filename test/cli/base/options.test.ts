// The values of the command's flags.
import { expect, test } from 'vitest'
import { durationOption } from '../../../packages/cli/src/base/options.ts'
import { SPELLINGS } from '../../protocol/support/spellings.ts'

test.each(SPELLINGS)('a flag takes the duration %j', (written, ms) => {
  expect(durationOption(typeof written === 'number' ? `${written}ms` : written)).toBe(ms)
})
