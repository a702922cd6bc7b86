// A backup takes the place only of one that holds nothing more.
import type { BackupHead, BackupManifest } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { missingGroups, NOT_STARTED, notSelected } from '../../../../packages/server/src/backup/read/omissions.ts'
import {
  refuseToReplace,
  type Candidate,
  type Existing,
} from '../../../../packages/server/src/backup/take/replacement.ts'

const head = { cluster: 'shop', group: 'main', index: 100, committed: true, from: 'r1' } as BackupHead
const whole = { groups: ['main', 'orders'], omitted: [], removedGroups: [] } as unknown as BackupManifest
const without = (reason: string): BackupManifest => ({
  ...whole,
  groups: ['main'],
  omitted: [{ group: 'orders', reason }],
})
const backup = (manifest = whole, fields = {}): Existing => ({
  kind: 'backup',
  head: { ...head, ...fields },
  manifest,
  isEncrypted: false,
})
const replace = (existing: Existing, fields: Partial<Candidate>) => (): void =>
  refuseToReplace('f', existing, { manifest: whole, heads: [head], lacksData: false, isEncrypted: false, ...fields })
const SELECTED = without(notSelected('main'))

test.each<[string, Existing, Partial<Candidate>]>([
  ['it has orders', backup(), { manifest: without('no replica answers') }],
  ['it has orders', backup(), { manifest: SELECTED }],
  ['another cluster', backup(whole, { cluster: 'lost' }), {}],
  ['newer data', backup(whole, { index: 101 }), {}],
  ['lacks values', backup(), { lacksData: true }],
  ['CA', backup({ ...whole, authority: { key: '', certificates: '', leftOut: [] } }), {}],
  ['it is encrypted', { kind: 'backup', head, manifest: whole, isEncrypted: true }, {}],
  ['partial', { kind: 'forbidden' }, { manifest: without('no replica answers') }],
])('an existing file is kept (%s)', (reason, existing, candidate) => {
  expect(replace(existing, candidate)).toThrow(reason)
})

test.each<[string, Existing, Partial<Candidate>]>([
  ['an older one', backup(whole, { index: 99 }), {}],
  [
    'one with a group that was removed',
    backup(),
    { manifest: { ...whole, groups: ['main'], removedGroups: ['orders'] } },
  ],
  ['one of the same selection', backup(SELECTED), { manifest: SELECTED }],
  ['an encrypted one', { kind: 'backup', head, manifest: whole, isEncrypted: true }, { isEncrypted: true }],
  ['nothing', { kind: 'nothing' }, { lacksData: true }],
])('a backup replaces %s', (_, existing, candidate) => {
  expect(replace(existing, candidate)).not.toThrow()
})

test('a file of an earlier release that lacks a group because of its token is incomplete', () => {
  expect(missingGroups(without('the token does not have the scope admin in that group'))).toEqual(['orders'])
  expect([SELECTED, without(NOT_STARTED)].flatMap(missingGroups)).toEqual([])
})
