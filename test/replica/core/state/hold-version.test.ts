// The data formats that a hold allows, and that `coppice status` reports.
import { readFileSync } from 'node:fs'
import { holdProblem, PREVIOUS, previousReads, THIS_RELEASE, type Release } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import {
  describeDowngrade,
  downgradeOf,
  isDowngradeOfInterest,
} from '../../../../packages/cli/src/inspection/downgrade.ts'
import { Versions } from '../../../../packages/replica/src/core/state/versions.ts'

const versionsOf = (hold?: Release) => new Versions(new KvMachine(nodeBytes), undefined, hold)
const downgradeAt = (format: string) => downgradeOf([{ id: 'r1', groups: [{ group: 'main', format }] }], ['main'])

test('a held replica offers exactly the formats from which status allows a downgrade', () => {
  const held = versionsOf(PREVIOUS.release)
  expect(held.offered).toEqual(held.names.filter((name) => downgradeAt(name).possibleTo.length > 0))
  expect([held.offered.at(-1), held.next]).toEqual(['vkv/13 log/4', 'vkv/13 log/4'])
})

test('a hold has no effect on a group that has passed the held release', () => {
  const held = versionsOf(PREVIOUS.release)
  held.use('vkv/14')
  expect([held.next, held.heldBack([])]).toEqual(['vkv/14 log/4', undefined])
})

test('a hold at this release withholds no format', () => {
  expect(versionsOf(THIS_RELEASE).offered).toEqual(versionsOf().offered)
})

test.each(['0.10.0', '0.1.0', '0.13.0', '0.11', ''])('a hold at %j is refused', (hold) => {
  expect(holdProblem(hold)).toContain('must be 0.11.0')
})

test.each([
  ['vkv/3', true],
  ['vkv/13 own/1 0badcafe log/4', true],
  ['shop/14 log/8', true],
  ['vkv/14 log/4', false],
  ['shop/2 log/9', false],
])('whether the previous release reads %s is %s', (name, reads) => expect(previousReads(name)).toBe(reads))

test('status judges a downgrade by the newest format of any group, and claims nothing about a silent group', () => {
  const line = (format: string, groups = ['main', 'shop']) => {
    const main = { group: 'main', format: 'vkv/3' }
    const answers = [
      { id: 'r1', hold: PREVIOUS.release, groups: [main] },
      { id: 'r2', groups: [main, { group: 'shop', format }] },
    ]
    return describeDowngrade(downgradeOf(answers, groups))
  }
  for (const format of ['vkv/13 log/4', 'store/4'])
    expect(line(format)).toBe('downgrade: possible to 0.11.0; held at 0.11.0 by r1')
  expect(line('vkv/14')).toBe('downgrade: not possible, because 0.11.0 cannot read vkv/14 (group shop)')
  expect(line('vkv/3', ['main', 'shop', 'mail'])).toMatch(/^downgrade: unknown.* mail$/)
})

test('the upgrade page names the newest format and the release to hold', () => {
  const page = readFileSync(new URL('../../../../docs/operating/upgrade.md', import.meta.url), 'utf8')
  expect(page).toContain(new KvMachine(nodeBytes).versions.at(-1))
  expect(page).toContain(`COPPICE_HOLD_VERSION=${PREVIOUS.release}`)
})

test('status mentions a downgrade only while a server runs the previous release or is held at it', () => {
  const heldAt = (hold: '0.11.0' | '0.12.0') => downgradeOf([{ id: 'r1', hold, groups: [] }], [])
  // The previous release could read a new cluster that has only a user's machine.
  for (const format of ['vkv/14 log/4', 'seats/1 log/8'])
    expect(isDowngradeOfInterest(downgradeAt(format), ['0.12.0', '0.12.0'])).toBe(false)
  expect(isDowngradeOfInterest(heldAt('0.12.0'), ['0.12.0'])).toBe(false)
  expect(isDowngradeOfInterest(heldAt('0.11.0'), ['0.12.0'])).toBe(true)
  expect(isDowngradeOfInterest(downgradeAt('vkv/14 log/4'), ['0.12.0', '0.11.0'])).toBe(true)
})
