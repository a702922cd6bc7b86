// Scheduled backups fail while their destination is broken. Doctor must report it, and an alert must fire on the
// metrics that were scraped in that state, until the destination is repaired.
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { expectAlerts, type Phase, type Scrapes } from '../support/prometheus.ts'
import { findTool } from '../support/tools.ts'

const PROMTOOL = findTool('promtool')
/** The cluster has one config server and one replica. */
const NO_REDUNDANCY = ['CoppiceSingleCopy', 'CoppiceTooFewConfigServers']
/** A scrape during an election or a failover would fire further alerts. */
const SERVING = [/^coppice_config_leader\{.* 1$/m, /^coppice_replica_up\{.* 1$/m, /^coppice_primary\{.* 1$/m]
const dev = Host.dev()
const dir = mkdtempSync(join(tmpdir(), 'coppice-backup-alerts-'))
const phases: Phase[] = []

afterAll(async () => {
  await dev.remove()
  rmSync(dir, { recursive: true, force: true })
})

function scrapeWhen(pattern: RegExp): Promise<Scrapes> {
  return until(
    String(pattern),
    async () => {
      const bodies = await Promise.all(
        dev.servers.map(async ({ address }) => [address, await (await fetch(`http://${address}/metrics`)).text()]),
      )
      const isShown = (each: RegExp): boolean => bodies.some(([, body]) => each.test(body!))
      return [pattern, ...SERVING].every(isShown) && Object.fromEntries(bodies)
    },
    120_000,
  )
}

async function backupFindings(wanted = 'backup'): Promise<{ cause: string }[]> {
  const { findings } = JSON.parse((await dev.coppice(['doctor', '-o', 'json'])).out)
  return findings.filter(({ name }: { name: string }) => name === wanted)
}

test('doctor reports a broken destination until it is repaired', async () => {
  // A file stands where the replica's directory should be.
  writeFileSync(join(dir, 'r1'), '')
  await dev.start(['--config-servers', '1', '--replicas', '1', '--spares', '0'], {
    env: {
      COPPICE_BACKUP_TO: dir,
      COPPICE_BACKUP_EVERY: '3s',
      COPPICE_BACKUP_KEEP: '1',
    },
  })
  const failing = await scrapeWhen(/^coppice_backup_failing\{.* 1$/m)
  phases.push({ scrapes: failing, minutes: 10, firing: [...NO_REDUNDANCY, 'CoppiceBackupFailing'] })
  expect(await until('the finding', async () => (await backupFindings())[0])).toMatchObject({
    cause: expect.stringContaining('backups of r1 fail'),
  })
  rmSync(join(dir, 'r1'))
  phases.push({
    scrapes: await scrapeWhen(/^coppice_backup_failing\{.* 0$[^]*^coppice_backup_age_seconds/m),
    minutes: 20,
    firing: NO_REDUNDANCY,
  })
  await until('the end of the finding', async () => (await backupFindings()).length === 0)
})

test('doctor reports the backups of another cluster, which the schedule leaves alone', async () => {
  const file = join(dir, 'r1', 'main-2026-01-05T10-00-00Z_lost_n1-e1-i9.backup')
  writeFileSync(file, '')
  // This file is of 0.3.0, and cannot be read.
  writeFileSync(join(dir, 'r1', 'main-2026-01-05T09-00-00Z.backup'), '')
  const scrapes = await scrapeWhen(/^coppice_backup_foreign_clusters\{.* 2$/m)
  phases.push({ scrapes, minutes: 10, firing: [...NO_REDUNDANCY, 'CoppiceBackupForeign'] })
  expect(await until('the finding', async () => (await backupFindings('foreign-backups'))[0])).toMatchObject({
    cause: expect.stringContaining(`${dir} holds backups of another cluster (lost, unknown)`),
  })
  expect(existsSync(file)).toBe(true)
  expect((await dev.coppice(['backup', 'ls', dir])).out).toMatch(/^lost +2026-01-05T10:00:00Z +1 +9 +no +all /m)
})

test.skipIf(PROMTOOL === undefined)(
  'alerts fire for a failed backup, an overdue one and the backups of another cluster',
  async () => {
    // The same scrape, as it would be after an hour in which the schedule hangs.
    const hanging = Object.entries(phases[1]!.scrapes).map(([target, body]) => [
      target,
      body!.replace(/^(coppice_backup_age_seconds\S+) .*/m, '$1 3600'),
    ])
    const overdue = {
      scrapes: Object.fromEntries(hanging),
      minutes: 15,
      firing: [...NO_REDUNDANCY, 'CoppiceBackupOld'],
    }
    expectAlerts(PROMTOOL!, (await dev.coppice(['alerts'])).out, [...phases, overdue])
  },
)
