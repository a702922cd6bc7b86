// A hold restricts only what its release cannot read, and 0.7.0 reads value files.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.mjs'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { unpackPackages } from '../../released/archive.mjs'
import { countOf, mibOf, upTo, ValueModel } from '../support/large-values.js'

const HOLD = ['--hold-version', '0.7.0']

test('a replica and a restore that are held at 0.7.0 use value files, which that release opens', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-held-values-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1, replicaFlags: HOLD })
  onTestFinished(() => cluster.stop())
  const coppice = (...args: string[]) => runCommand([...args, '--config', cluster.addresses.join()])
  const replica = cluster.byId('r1')
  const lines: string[] = []
  replica.onLine = (line) => lines.push(line)
  const db = await cluster.connect()
  const model = new ValueModel(500_000)
  await model.write(db, upTo(80))
  await until('a snapshot', () => countOf(replica, 'snapshotCommitted') > 0)
  await until('the values in files', () => mibOf(replica, 'values') > 35)

  await replica.stop()
  await replica.start()
  await cluster.whole()
  expect(lines.filter((line) => line.includes('cannot read'))).toEqual([])
  expect((await coppice('status')).out).toContain('downgrade: possible to 0.9.0, 0.8.0, 0.7.0; held at 0.7.0 by r1')
  const file = join(dir, 'backup')
  expect(await coppice('backup', file)).toMatchObject({ code: 0 })
  expect(readFileSync(file).toString('latin1', 0, 17)).toBe('coppice backup 2\n')

  await cluster.upgrade('r1', join(unpackPackages(dir, '0.7.0'), '@coppice/cli/dist/main.js'))
  await model.check(db)

  await cluster.beginAnew(replica, async () => {
    expect(await coppice('restore', file, replica.dataDir, ...HOLD)).toMatchObject({ code: 0 })
    expect(mibOf(replica, 'values')).toBeGreaterThan(16)
  })
  await model.check(await cluster.connect())
})
