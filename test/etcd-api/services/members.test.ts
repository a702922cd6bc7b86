// Which replicas the member list names, and when a replica counts as cut off.
import { configurationOf, type ConfigState } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { isCutOffBy } from '../../../packages/replica/src/shell/host/cut-off.ts'

/** Each letter is a server, and each word of `epochs` has the members of one epoch. */
function after(epochs: string, wanted: number, registered: string) {
  const history = epochs.split(' ').map((members) => ({ members: [...members] }))
  const servers = [...registered].map((id) => ({ id }))
  return configurationOf({ epoch: 100, ...history.at(-1), history, wanted, servers } as unknown as ConfigState)
}

test.each([
  ['a member has failed', 'abc ab ba', 3, 'dabc', 'c'],
  ['two members have failed', 'abcde abcd abc', 5, 'abcde', 'de'],
  ['it has returned', 'abc ab abc', 3, 'abc', ''],
  ['a spare has replaced it', 'abc ab abd', 3, 'abcd', ''],
  ['its replacement has failed too', 'abc abd ab', 3, 'abcd', 'd'],
  ['that replacement was removed as lost', 'abc abd ab', 3, 'abc', ''],
  ['an operator has made the group smaller', 'abc ab', 2, 'abc', ''],
  ['the failure is older than the history', 'ab ba', 3, 'abc', 'c'],
])('the configuration names the absent members when %s', (_, epochs, wanted, registered, absent) => {
  expect(after(epochs, wanted, registered).absent ?? []).toEqual([...absent])
})

test('only the links that a replica uses can show that it is cut off', () => {
  const closed = { id: 'a', address: 'a:1', connected: false }
  const open = { ...closed, connected: true }
  const failed = (agoMs: number) => ({ ...closed, failure: { reason: 'refused', agoMs } })
  expect(isCutOffBy([open, open, closed, failed(9_000), failed(100)])).toBe(false)
  expect(isCutOffBy([open, failed(100), failed(300), closed])).toBe(true)
  expect(isCutOffBy([closed, closed])).toBe(true)
})
