// Conditions are read from codes, and never from the text of a status.
import { conditionsOf, remarksOf, type StatusCondition } from '@coppice/protocol'
import { expect, test } from 'vitest'

test('the conditions of a status are those that it lists, whatever its text says', () => {
  const conditions: StatusCondition[] = [{ code: 'no-space', message: 'no leader is known' }]
  expect(conditionsOf(remarksOf(conditions))).toEqual(conditions)
  expect(conditionsOf({ note: 'no leader is known' })).toEqual([])
})
