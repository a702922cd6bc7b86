// coppice kv undo under a full quota.
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'

test('an undo takes back a flood of new and grown keys that has filled a quota', async () => {
  const cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  onTestFinished(() => cluster.stop())
  const db = await cluster.connect()
  const app = db.kv.prefix('app/')
  const { version } = await app.txn().put('a', 'deleted').put('b', 'shortened').put('z', 'grown').commit()
  const before = await app.range().toArray()
  await db.quotas.set('app/', '10KiB')
  await app.txn().delete('a').put('b', '').put('junk', 'x'.repeat(20_000)).put('z', 'x'.repeat(20_000)).commit()
  await expect(app.put('b', 'shortened')).rejects.toMatchObject({ code: 'NO_SPACE' })

  const undo = ['kv', 'undo', '--prefix', 'app/', '--to', String(version), '--yes']
  expect(await runCommand(['--config', cluster.addresses.join(','), ...undo])).toMatchObject({ code: 0 })
  expect(await app.range().toArray()).toMatchObject(before.map(({ key, value }) => ({ key, value })))
})
