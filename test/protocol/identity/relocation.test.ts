// An outdated list of config servers is told from a complete new one (PROTOCOL M4).
import { confirmedEntries, isRelocation } from '@coppice/protocol'
import { expect, test } from 'vitest'

/** Each letter is the host of one config server. */
const listOf = (hosts: string) => [...hosts].map((host, i) => ({ id: `c${i + 1}`, address: `${host}:${i + 1}` }))

/** Each step is a stored list and a given one. The last step is judged, for a group whose stored list is `group`. */
test.each([
  ['a complete new list', ['aaa aaa', 'aaa bbb'], undefined, true],
  ['a new list at a second start', ['aaa aaa', 'aaa bbb', 'aaa bbb'], undefined, true],
  ['a new list after an incomplete one', ['aaa aaa', 'aaa bba', 'aaa bbb'], undefined, true],
  ['a list of long ago', ['aaa aaa', 'bbb bbb', 'bbb aaa'], undefined, true],
  ['a new list that only the first group has stored', ['aaa aaa', 'bbb bbb'], 'aaa', true],
  ['a list from before all moves', ['aaa aaa', 'bbb aaa'], undefined, false],
  ['an outdated list with one new address', ['aaa aaa', 'bba aab'], undefined, false],
  ['an outdated list in a group that lacks the last move', ['aaa aaa', 'bbb aab'], 'bba', false],
])('%s is judged correctly', (_, steps, group, expected) => {
  const lists = steps.map((step) => step.split(' ').map(listOf))
  const confirmed = lists.reduce((before, [stored, given]) => confirmedEntries(before, stored!, given!), listOf(''))
  const [main, given] = lists.at(-1)!
  expect(isRelocation(group === undefined ? main! : listOf(group), given!, { confirmed, main })).toBe(expected)
})
