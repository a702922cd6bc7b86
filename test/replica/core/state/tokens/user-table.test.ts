// The table of users and roles (PROTOCOL 10): retries, snapshots and the size limit.
import type { UserChange } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { UserTable } from '../../../../../packages/replica/src/core/state/tokens/user-table.ts'

const add = (user: string): UserChange => ({ kind: 'user.add', user, certificateHash: user, password: null })
const grant = (role: string, key: string): UserChange => ({
  kind: 'role.grant-permission',
  role,
  permission: { key, rangeEnd: '', access: 'read' },
})

function restored(table: UserTable): UserTable {
  const copy = new UserTable()
  for (const item of table.items()) copy.load(JSON.parse(JSON.stringify(item)))
  expect(JSON.stringify([...copy.items()])).toBe(JSON.stringify([...table.items()]))
  return copy
}

test('a late retry succeeds and does not bring a deleted user back, also after a snapshot', () => {
  const table = new UserTable()
  table.apply('first', add('ann'), 1)
  expect(table.apply('second', add('ann'), 2)).toBe('userExists')
  table.apply('third', { kind: 'user.delete', user: 'ann' }, 3)
  for (const each of [table, restored(table)]) {
    expect(each.apply('first', add('ann'), 4)).toBeUndefined()
    expect([each.withHash('ann'), each.rightsOf(1)]).toEqual([undefined, undefined])
  }
})

test('a table that has never changed adds nothing to a snapshot', () => {
  const table = new UserTable()
  expect(table.apply('id', { kind: 'user.delete', user: 'ann' }, 1)).toBe('userNotFound')
  expect([...table.items()]).toEqual([])
})

test('a full table refuses to grow, also after a snapshot, until something is deleted', () => {
  const table = new UserTable()
  const key = 'ab'.repeat(1_024)
  let roles = 0
  do table.apply(`add ${++roles}`, { kind: 'role.add', role: `${roles}` }, 2 * roles)
  while (table.apply(`grant ${roles}`, grant(`${roles}`, key), 2 * roles + 1) === undefined && roles < 5_000)
  for (const each of [table, restored(table)]) {
    const more = grant('2', 'cd'.repeat(1_024))
    expect(each.apply('more', more, 20_000)).toBe('full')
    each.apply('delete', { kind: 'role.delete', role: '1' }, 20_001)
    expect(each.apply('more', more, 20_002)).toBeUndefined()
  }
})
