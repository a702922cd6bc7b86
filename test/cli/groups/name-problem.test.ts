// Which names a new group can have: one that no other group had, while there are some left.
import { MAX_GROUPS } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { nameProblem } from '../../../packages/cli/src/groups/name-problem.ts'

const stats = { epoch: 1, wanted: 3, serving: 3, silent: 0, spares: 0, hasPrimary: 1 } as const
const here = new Map([
  ['main', stats],
  ['orders', stats],
])
const endedOf = (count: number) => Array.from({ length: count }, (_, n) => `old${n}`)

test('the name of an existing or a removed group is refused', () => {
  expect(nameProblem('bills', { here, ended: ['seats'] })).toBeUndefined()
  expect(nameProblem('orders', { here, ended: ['seats'] })).toContain('group orders already exists')
  expect(nameProblem('seats', { here, ended: ['seats'] })).toContain(
    'the name seats belonged to a group that was removed',
  )
})

test('removed groups count towards the limit of a cluster', () => {
  expect(nameProblem('bills', { here, ended: endedOf(MAX_GROUPS - 3) })).toBeUndefined()
  expect(nameProblem('bills', { here, ended: endedOf(MAX_GROUPS - 2) })).toBe(
    'a cluster has at most 1024 groups over its lifetime, and 1022 of them were removed; use an existing group, or create another cluster',
  )
})
