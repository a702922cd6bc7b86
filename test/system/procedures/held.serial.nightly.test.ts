// Under a hold, the manual's procedures work as they do in the previous release, and that release opens what they leave.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@coppice/vkv'
import { describe, expect, onTestFinished, test } from 'vitest'
import { seeded } from '../../kit/random.mjs'
import { Load } from '../support/load.ts'
import { install, PREVIOUS } from '../support/released-packages.ts'
import { STEP_MS, succeeds, untilLayout } from '../support/sized-cluster.ts'
import { eventually, joinHost, newSite, runProcedure, serversOf, type Site, startSite, write } from './site.ts'

async function startPrevious(): Promise<Site> {
  const site = newSite(seeded(1), PREVIOUS)
  await startSite(site)
  await write(site)
  return site
}

/** Starts a load with a client of each release. */
async function startLoads(site: Site): Promise<Load[]> {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-held-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const { client } = await install(dir, PREVIOUS)
  const addresses = site.hosts.map((host) => serversOf(host)[0].address)
  const url = site.url.replace(addresses[0]!, addresses.join())
  const loads = []
  for (const [name, connectWith] of Object.entries({ previous: client.connect, today: connect })) {
    const db = await connectWith(url, { token: site.token, timeout: STEP_MS })
    onTestFinished(() => db.close())
    loads.push(new Load(db, name, 3, [db]))
  }
  return loads
}

async function downgrade(site: Site): Promise<void> {
  expect(await succeeds(site.hosts[0]!, 'status')).toContain(`downgrade: possible to ${PREVIOUS}; held at ${PREVIOUS}`)
  await runProcedure(site, 'downgrade')
  const listed = await succeeds(site.hosts[0]!, 'kv', 'ls', 'written/')
  expect(listed.match(/written\/\d+/g)).toEqual(site.written.toSorted())
}

describe.skipIf(process.platform !== 'linux')('under a hold', { timeout: 10 * STEP_MS }, () => {
  test('a standby joins, takes over and is removed, and a host is replaced, while no call fails', async () => {
    const site = await startPrevious()
    const loads = await startLoads(site)
    await runProcedure(site, 'hold')

    await joinHost(site, '--standby')
    const [first, standby] = [site.hosts[0]!, site.hosts[3]!]
    await eventually('the copy', () => succeeds(standby, 'kv', 'get', site.written.at(-1)!, '--stale'))
    await succeeds(first, 'host', 'promote', 'r4')
    await succeeds(first, 'host', 'demote', 'r3')
    await untilLayout(first, { voters: 'c1 c2 c4', main: 'r1 r2 r4' })
    await site.hosts.splice(2, 1)[0]!.remove()
    await succeeds(first, 'host', 'remove', 'r3')
    await runProcedure(site, 'replace')

    await downgrade(site)
    for (const load of loads) {
      await load.moreWrites(20)
      await load.finish()
      expect(load.unknown).toBe(0)
    }
  })

  test('the cluster shrinks and grows, changes its CAs and is restored', async () => {
    const site = await startPrevious()
    await runProcedure(site, 'hold')
    await succeeds(site.hosts[0]!, 'lease-reads', 'off')
    for (const procedure of ['size1', 'rotate', 'size3', 'users', 'restore'] as const) {
      await runProcedure(site, procedure)
      expect(await succeeds(site.hosts[0]!, 'lease-reads')).toMatch(/main +off/)
    }
    await downgrade(site)
  })
})
