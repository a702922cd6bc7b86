// How far a key-value group switches for an operation, and what a hold and `coppice status` make of the formats.
import { readFileSync } from 'node:fs'
import { readsTimeoutBounds, readsValueFiles, releasesReading, THIS_RELEASE, type Release } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { describeDowngrade, downgradeOf } from '../../../packages/cli/src/inspection/downgrade.js'
import { OUTCOMES_LOG_FORMAT, Versions } from '../../../packages/replica/src/core/state/versions.js'

const versionsOf = (hold?: Release) => new Versions(new KvMachine(nodeBytes), undefined, hold)

test('a group switches to the version that an operation asks for, and to no other', () => {
  const versions = versionsOf()
  versions.needMachine(['vkv/6'])
  expect(versions.newestOf([versions.names])).toBe('vkv/6')
  // vkv/5 would end a downgrade without serving the operation.
  expect(versions.newestOf([['vkv/3', 'vkv/4', 'vkv/5']])).toBeUndefined()
  versions.use('vkv/6')
  expect(versions.next).toBeUndefined()
})

test('a held replica offers, wants and admits only formats that the held release reads', () => {
  const versions = versionsOf('0.2.0')
  expect(versions.offered.at(-1)).toBe('vkv/6 log/4')
  expect(versions.heldBack(['vkv/7'])).toMatch(/needs the data format vkv\/7, which 0.2.0 cannot read.*--hold-version/)
  expect(versions.heldBack(['vkv/6', 'vkv/7'])).toBeUndefined()
  versions.needMachine(['vkv/6', 'vkv/7'])
  expect(versions.next).toBe('vkv/6')
  // The data of a newer format still opens.
  versions.use('vkv/7')
  versions.need(4)
  expect(versions.next).toBe('vkv/7 log/4')
})

test('a hold at this release withholds no format, and admits bounds for the timeouts', () => {
  const versions = versionsOf(THIS_RELEASE)
  expect(versions.offered).toEqual(versionsOf().offered)
  expect(versions.heldBack([new KvMachine(nodeBytes).versions.at(-1)!])).toBeUndefined()
  expect(readsTimeoutBounds(THIS_RELEASE)).toBe(true)
})

test('a hold at 0.7.0 admits everything that 0.7.0 itself uses', () => {
  const versions = versionsOf('0.7.0')
  expect(versions.offered).toContain('vkv/10 log/4')
  expect(versions.heldBack(['vkv/10'])).toBeUndefined()
  expect(readsTimeoutBounds('0.7.0')).toBe(true)
})

test('0.10.0 is later than 0.9.0, although it sorts before it as text', () => {
  expect([readsTimeoutBounds('0.10.0'), readsValueFiles('0.10.0')]).toEqual([true, true])
  expect(versionsOf('0.10.0').offered).toEqual(versionsOf().offered)
})

test.each(['0.8.0', '0.9.0'] as const)('a hold at %s withholds only vkv/12', (hold) => {
  expect(versionsOf(hold).offered).toEqual(versionsOf().offered.filter((name) => !name.startsWith('vkv/12')))
  expect(versionsOf(hold).heldBack(['vkv/12'])).toContain(`vkv/12, which ${hold} cannot read`)
})

test('a format that no earlier release has needs the current release', () => {
  expect(releasesReading('vkv/3')).toEqual([
    '0.1.0',
    '0.2.0',
    '0.3.0',
    '0.4.0',
    '0.5.0',
    '0.6.0',
    '0.7.0',
    '0.8.0',
    '0.9.0',
  ])
  expect(releasesReading('vkv/6 own/1 0badcafe log/4')).toEqual([
    '0.2.0',
    '0.3.0',
    '0.4.0',
    '0.5.0',
    '0.6.0',
    '0.7.0',
    '0.8.0',
    '0.9.0',
  ])
  expect(releasesReading('shop-2 log/5')).toEqual(['0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'])
  expect([releasesReading('vkv/8'), releasesReading('shop-2 log/6')]).toEqual([
    ['0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'],
    ['0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'],
  ])
  expect(releasesReading('shop-2 log/7')).toEqual(['0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'])
  expect([releasesReading('vkv/9'), releasesReading('shop-2 log/8')]).toEqual([
    ['0.6.0', '0.7.0', '0.8.0', '0.9.0'],
    ['0.6.0', '0.7.0', '0.8.0', '0.9.0'],
  ])
  expect([releasesReading('vkv/10'), releasesReading('store/4')]).toEqual([
    ['0.7.0', '0.8.0', '0.9.0'],
    ['0.7.0', '0.8.0', '0.9.0'],
  ])
  expect(releasesReading('vkv/11')).toEqual(['0.8.0', '0.9.0'])
  expect([releasesReading('vkv/12'), releasesReading('shop-2 log/9')]).toEqual([[], []])
})

test('status judges a downgrade by the newest format of any group, and claims nothing about a silent group', () => {
  const line = (format: string, groups = ['main', 'shop']) => {
    const main = { group: 'main', format: 'vkv/3' }
    const answers = [
      { id: 'r1', hold: '0.3.0' as const, groups: [main] },
      { id: 'r2', groups: [main, { group: 'shop', format }] },
    ]
    return describeDowngrade(downgradeOf(answers, groups, false))
  }
  expect(line('vkv/3')).toBe(
    'downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0, 0.3.0, 0.2.0; held at 0.3.0 by r1',
  )
  expect(line('vkv/7')).toBe(
    'downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0, 0.3.0; held at 0.3.0 by r1',
  )
  expect(line('store/4')).toBe('downgrade: possible to 0.9.0, 0.8.0, 0.7.0; held at 0.3.0 by r1')
  expect(line('vkv/12')).toBe('downgrade: not possible, because 0.9.0 cannot read vkv/12 (group shop)')
  expect(line('vkv/3', ['main', 'shop', 'mail'])).toMatch(/^downgrade: unknown.* mail$/)
})

test('bounds for the timeouts prevent a downgrade below 0.4.0', () => {
  const downgrade = downgradeOf([{ id: 'r1', groups: [{ group: 'main', format: 'vkv/3' }] }], ['main'], false, ['main'])
  expect(downgrade.possibleTo).toEqual(['0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'])
  expect(describeDowngrade(downgrade)).toBe('downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0')
})

test('a standby without a vote prevents a downgrade below 0.9.0', () => {
  const answers = [{ id: 'r1', groups: [{ group: 'main', format: 'vkv/3' }] }]
  expect(describeDowngrade(downgradeOf(answers, ['main'], false, [], ['main']))).toBe('downgrade: possible to 0.9.0')
})

test('the upgrade page lists the newest formats', () => {
  const page = readFileSync(new URL('../../../docs/operating/upgrade.md', import.meta.url), 'utf8')
  for (const format of [new KvMachine(nodeBytes).versions.at(-1), `log/${OUTCOMES_LOG_FORMAT}`])
    expect(page).toMatch(new RegExp(`\\| ${format} `))
})
