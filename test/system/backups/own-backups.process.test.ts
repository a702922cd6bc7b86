// Replicas that save themselves, as COPPICE_BACKUP_TO tells them.
import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Ran, runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

const KEPT = 2
const dev = Host.dev()
const dir = join(dirname(dev.dataDir), 'backups')
beforeAll(() =>
  dev.start(['--config-servers', '1', '--spares', '0'], {
    env: {
      COPPICE_BACKUP_TO: dir,
      COPPICE_BACKUP_EVERY: '10s',
      COPPICE_BACKUP_KEEP: String(KEPT),
    },
  }),
)
afterAll(() => dev.remove())

const backupsOf = (id: string): string[] => {
  const own = join(dir, id)
  return existsSync(own)
    ? readdirSync(own)
        .filter((name) => name.endsWith('.backup'))
        .sort()
    : []
}

test('replicas take backups, report the age of the newest one, and remove the oldest', async () => {
  await until('backup of each', () => ['r1', 'r2', 'r3'].every((id) => backupsOf(id).length > 0))
  const first = backupsOf('r1')[0]!
  // While r1 is not a member, its backups are taken from another replica. The newest file is the last to be removed.
  const verified = new Map<string, Ran>()
  await until('backup that was taken from r1', async () => {
    const newest = backupsOf('r1').at(-1)!
    if (!verified.has(newest)) verified.set(newest, await runCommand(['backup', 'verify', join(dir, 'r1', newest)]))
    const { out, err } = verified.get(newest)!
    expect(out, err).toMatch(/^whole: .*taken from r1/s)
    return true
  })
  for (const { out, err } of verified.values()) expect(out, err).toMatch(/^whole: /)
  const address = dev.clusterJson.replicas.find(({ id }) => id === 'r1')!.address
  const metrics = await (await fetch(`http://${address}/metrics`)).text()
  expect(metrics).toMatch(/^coppice_backup_age_seconds\{.*\} \d/m)
  await until('older one gone', () => !backupsOf('r1').includes(first), 60_000)
  expect(backupsOf('r1').length).toBeLessThanOrEqual(KEPT + 1)
})
