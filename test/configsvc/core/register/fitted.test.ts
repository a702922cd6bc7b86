// A new leader gets the registers of all groups in one message: they must fit into it, whatever happened before.
import { DEFAULT_PARAMS, MAX_ADMIN_RESULTS, MAX_GROUPS, MAX_MESSAGE_BYTES } from '@coppice/protocol'
import { expect, it } from 'vitest'
import { MAX_HISTORY, UNBOUNDED_GROUPS } from '../../../../packages/configsvc/src/core/tuning.ts'
import { fitted } from '../../../../packages/configsvc/src/core/register/fitted.ts'
import { genesisState } from '../../../../packages/configsvc/src/core/register/formation.ts'

const ids = ['a', 'b', 'c'].map((letter) => letter.repeat(40))

/** A group with a long past. */
function old() {
  const catchUp = ids.map((id) => ({ id, how: 'delta' as const, bytes: 123_456_789, ms: 1_234.567, learnedBytes: 1 }))
  const line = { start: 123_456_789, cause: 'operator' as const, catchUp, writePauseMs: 12.345, readPauseMs: null }
  const history = Array.from({ length: MAX_HISTORY }, (_, i) => ({
    ...line,
    epoch: i + 1,
    members: ids,
    detail: 'd'.repeat(300),
  }))
  const adminResults = Array.from({ length: MAX_ADMIN_RESULTS }, (_, i) => ({
    requestId: `request ${i}`,
    ok: true,
    message: 'm'.repeat(300),
    epoch: i,
  }))
  return { ...genesisState('main', 'cluster', [], 3, DEFAULT_PARAMS), history, adminResults }
}

it('a few groups keep their whole history', () => {
  const value = old()
  expect(fitted(value, UNBOUNDED_GROUPS)).toBe(value)
})

it('the registers of many groups fit into one message, and keep their newest history', () => {
  const whole = JSON.stringify(old()).length
  const value = fitted(old(), UNBOUNDED_GROUPS + 1)
  const each = JSON.stringify(value).length
  expect(UNBOUNDED_GROUPS * whole + (MAX_GROUPS - UNBOUNDED_GROUPS) * each).toBeLessThan(MAX_MESSAGE_BYTES)
  expect(MAX_GROUPS * whole).toBeGreaterThan(MAX_MESSAGE_BYTES)
  expect(value.history.at(-1)).toEqual(old().history.at(-1))
  expect(value.adminResults.at(-1)).toEqual(old().adminResults.at(-1))
  expect(value.history.length).toBeGreaterThan(5)
})

it('a value that is long even without its history keeps the newest lines', () => {
  const servers = ids.map((id) => ({ id, storeId: id, address: `${'h'.repeat(8_000)}:1` }))
  const value = fitted({ ...old(), servers }, MAX_GROUPS)
  expect([value.history.length, value.adminResults.length, value.servers.length]).toEqual([1, 1, 3])
})
