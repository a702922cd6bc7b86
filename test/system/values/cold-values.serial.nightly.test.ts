// Scans of values on a slow disk, beside a lease that is shorter than any of them (V3).
import { fileURLToPath } from 'node:url'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { b64, grpcClient } from '../../oracles/etcd/clients.mjs'
import { upTo, ValueModel } from '../support/large-values.ts'

const SLOW = fileURLToPath(new URL('../support/slow-values-replica.mjs', import.meta.url))
const KEYS = 240
/** Numbers of etcd's enumerations. */
const [GREATER, NOT_EQUAL, VALUE, BY_VALUE] = [1, 3, 3, 4]

test('scans of cold values on a slow disk cause no failover, and expire no lease', { timeout: 300_000 }, async () => {
  const scripts = { r1: SLOW, r2: SLOW, r3: SLOW }
  const cluster = await Cluster.start({
    configServers: 1,
    replicas: 3,
    scripts,
    replicaFlags: ['--value-cache', '64KiB'],
  })
  onTestFinished(() => cluster.stop())
  const db = await cluster.connect()
  const etcd = grpcClient((await cluster.primary()).address)
  onTestFinished(() => etcd.close())
  const model = new ValueModel(4_000)
  await etcd.call('put', { key: b64('first') })
  await model.write(db, upTo(KEYS))
  const lock = await db.lock('held', { ttl: 3_000 })
  const epoch = await cluster.whole()
  const coppice = (...args: string[]) => runCommand(['--config', cluster.addresses.join(), ...args])
  const all = { key: b64('big/'), range_end: b64('big0') }

  let puts = 0
  const scan = Promise.all([model.check(db), etcd.call('range', all)])
  for (; (await Promise.race([scan, sleep(10)])) === undefined; puts++) await db.kv.put('small', 'x')
  expect((await scan)[1].kvs).toHaveLength(KEYS)
  expect(puts).toBeGreaterThan(20)
  expect((await etcd.call('range', { ...all, sort_target: BY_VALUE, limit: 2 })).kvs).toHaveLength(2)
  const compare = [{ ...all, target: VALUE, result: NOT_EQUAL, value: b64('other') }]
  expect((await etcd.call('txn', { compare })).succeeded).toBe(true)
  expect(await coppice('verify')).toMatchObject({ code: 0 })
  await model.write(db, upTo(KEYS))
  await model.checkHistory(db)
  const above = (value: string) =>
    etcd.call('txn', { compare: [{ ...all, target: VALUE, result: GREATER, value: b64(value) }] })
  expect(await above('0')).toMatchObject({ succeeded: true })
  await db.kv.put(model.keyOf(KEYS / 2), '/'.repeat(4_000))
  await model.write(db, upTo(40))
  expect(Object.keys(await above('0'))).toEqual(['header'])
  expect(lock.signal.reason).toBeUndefined()

  // The result of this write depends on every value. Reading them takes longer than the gateway's usual timeout.
  const long = upTo(12).map((n) => `big/~${n}`)
  for (const key of long) await db.kv.put(key, 'v'.repeat(300_000))
  const { ID } = await etcd.call('grant', { TTL: 3 })
  const compares = etcd.call('txn', {
    compare: [{ ...all, target: VALUE, result: GREATER, value: b64('!') }],
    success: [{ request_put: { key: b64('first') } }],
  })
  // These need the whole state, as does the version switch that the first lease causes.
  const [verified, tokens] = [coppice('verify'), coppice('token', 'list')]
  for (puts = 0; (await Promise.race([compares, sleep(100)])) === undefined; puts++)
    await Promise.all([etcd.call('put', { key: b64('beside') }), etcd.call('keepAlive', { ID })])
  expect(puts).toBeGreaterThan(10)
  expect(await compares).toMatchObject({ succeeded: true })
  expect(lock.signal.reason).toBeUndefined()
  const lease = await etcd.call('timeToLive', { ID })
  expect(await cluster.whole(), (await coppice('epochs')).out).toBe(epoch)
  expect(lease).toMatchObject({ grantedTTL: '3' })
  expect(await verified).toMatchObject({ code: 0 })
  expect((await tokens).err).toContain('not secured')
  for (const key of long) await db.kv.delete(key)

  // Only the reply of this entry needs the values, so later entries do not wait for it.
  const { kvs } = await etcd.call('range', all)
  const second = await db.lock('second', { ttl: 3_000 })
  const renewed = { ID: (await etcd.call('grant', { TTL: 3 })).ID }
  const deletes = etcd.call('deleteRange', { ...all, prev_kv: true })
  for (puts = 0; (await Promise.race([deletes, sleep(10)])) === undefined; puts++)
    await Promise.all([db.kv.put('small', 'x'), etcd.call('keepAlive', renewed)])
  expect((await deletes).prev_kvs).toEqual(kvs)
  expect(second.signal.reason).toBeUndefined()
  expect(puts).toBeGreaterThan(20)

  // Without other replies, the gateway retransmits its request while the values are read.
  await model.write(db, upTo(2 * KEYS))
  expect((await etcd.call('deleteRange', { ...all, prev_kv: true })).prev_kvs).toHaveLength(2 * KEYS)
  expect(await cluster.whole()).toBe(epoch)
})
