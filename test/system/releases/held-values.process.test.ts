// A hold restricts only what the previous release cannot read.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { countOf, mibOf, upTo, ValueModel } from '../support/large-values.ts'
import { install, PREVIOUS } from '../support/released-packages.ts'

const HOLD = ['--hold-version', PREVIOUS]

test('a replica and a restore that are held use value files, which the previous release opens', async () => {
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
  expect((await coppice('status')).out).toContain(`downgrade: possible to ${PREVIOUS}; held at ${PREVIOUS} by r1`)
  const file = join(dir, 'backup')
  expect(await coppice('backup', file)).toMatchObject({ code: 0 })

  const { command } = await install(dir, PREVIOUS)
  await cluster.upgrade('r1', command)
  await model.check(db)

  await cluster.beginAnew(replica, async () => {
    expect(await coppice('restore', file, replica.dataDir, ...HOLD)).toMatchObject({ code: 0 })
    expect(mibOf(replica, 'values')).toBeGreaterThan(16)
  })
  await model.check(await cluster.connect())
})

test('a restore for the previous release refuses a newer format, unless the hold is only in the environment', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-held-values-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  const cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  onTestFinished(() => cluster.stop())
  await (await cluster.connect()).kv.put('key', 'value')
  const [file, target] = [join(dir, 'backup'), join(dir, 'r1')]
  expect(await runCommand(['backup', file, '--config', cluster.addresses.join()])).toMatchObject({ code: 0 })

  const refusal = { code: 4, err: expect.stringContaining(`which ${PREVIOUS} cannot read`) }
  expect(await runCommand(['restore', file, target, ...HOLD])).toMatchObject(refusal)
  expect(existsSync(join(target, 'replica.lmdb'))).toBe(false)
  const env = { COPPICE_HOLD_VERSION: PREVIOUS }
  expect(await runCommand(['restore', file, target], { env })).toMatchObject({ code: 0 })
  expect(existsSync(join(target, 'replica.lmdb'))).toBe(true)
})
