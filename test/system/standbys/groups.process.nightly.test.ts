// A standby has the groups of its cluster (PROTOCOL F7), whatever its link did when they were created or removed.
import { expect, test } from 'vitest'
import { pause, until } from '../../kit/index.mjs'
import { canStartSite, startStandbySite } from '../support/endpoint-site.ts'

/** Long enough for an idle group to rest, and for its standby to poll less often than a current copy would need. */
const REST_MS = 12_000

test.skipIf(!canStartSite)('a standby follows the groups that changed while it was cut off', async () => {
  const site = await startStandbySite(4)
  const hosted = async () =>
    ((await (await fetch(`http://${site.standby}/groups`)).json()) as { group: string }[]).map(({ group }) => group)
  const isCurrent = async (group: string) =>
    (await fetch(`http://${site.standby}/readyz/current_copy?group=${group}`)).ok
  expect(await site.coppice('group', 'create', 'old')).toMatchObject({ code: 0 })
  await until('the copy of the group', () => isCurrent('old'))
  await pause(REST_MS)
  expect(await isCurrent('old')).toBe(true)
  expect(await site.coppice('verify')).toMatchObject({ code: 0, err: expect.stringContaining('or checked: r2') })

  await site.cutOff()
  for (const words of ['create orders', 'rm old --yes']) {
    const { code, err } = await site.coppice('group', ...words.split(' '))
    expect(code, err).toBe(0)
    expect(err).toContain('r2 at')
    expect(err).not.toMatch(/^\s+at /m)
  }
  await site.repair()
  await expect.poll(hosted, { timeout: 60_000 }).toEqual(['main', 'orders'])
  await until('the copy of the new group', () => isCurrent('orders'))
})
