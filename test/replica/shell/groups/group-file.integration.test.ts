// A server stores the settings of each additional group that it hosts in a file.
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import {
  clearUnborn,
  directoryOf,
  groupsIn,
  putAside,
  readGroup,
  writeGroup,
} from '../../../../packages/replica/src/shell/groups/group-file.ts'

const dataDir = mkdtempSync(join(tmpdir(), 'coppice-groups-'))
afterEach(() => rmSync(dataDir, { recursive: true, force: true }))

test('group files are read as written, without groups that were never created', () => {
  writeGroup(dataDir, 'seats', { machine: 'seats.ts', wanted: 5 })
  writeGroup(dataDir, 'orders', {})
  mkdirSync(join(directoryOf(dataDir, 'checked'), 'machine'), { recursive: true })
  expect(groupsIn(dataDir).map((group) => [group, readGroup(dataDir, group)])).toEqual([
    ['orders', {}],
    ['seats', { machine: 'seats.ts', wanted: 5 }],
  ])
  for (const group of ['checked', 'orders']) clearUnborn(dataDir, group)
  expect(['checked', 'orders'].map((group) => existsSync(directoryOf(dataDir, group)))).toEqual([false, true])
})

test('a damaged group file is named, and fields of later releases are accepted', () => {
  writeGroup(dataDir, 'orders', {})
  const path = join(directoryOf(dataDir, 'orders'), 'group.json')
  writeFileSync(path, '{"format":1,"wanted":"all"}')
  expect(() => readGroup(dataDir, 'orders')).toThrow(/groups.orders.group\.json is damaged: wanted: /)
  writeFileSync(path, '{"format":1,"wanted":3,"colour":"red"}')
  expect(readGroup(dataDir, 'orders')).toEqual({ wanted: 3 })
})

test('data that is set aside twice is kept in two places', () => {
  const places = [1, 2].map(() => {
    writeGroup(dataDir, 'orders', {})
    return putAside(dataDir, 'orders')
  })
  expect(new Set(places).size).toBe(2)
  for (const place of places) expect(existsSync(join(place, 'group.json'))).toBe(true)
  expect(groupsIn(dataDir)).toEqual([])
})
