// Large values on real servers, compared with a plain map and its history: the conversion of a store of 0.6.0,
// kills, damage, transfers and backups. The tests run in order, and share a cluster.
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync, statSync, writeSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { COMMAND, runNode } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { countOf, makeMembers, mibOf, upTo, ValueModel } from '../support/large-values.ts'
import { install } from '../support/released-packages.ts'

/** 46 MiB, so that an idle replica takes a snapshot after each round of writes. */
const KEYS = upTo(1_200)
const model = new ValueModel(40_000)
/** Its records are longer than a chunk of a transfer. */
const long = new ValueModel(700_000, 'long/')
const dir = mkdtempSync(join(tmpdir(), 'coppice-values-'))
const file = join(dir, 'backup')

let cluster: Cluster
let db: Db
let r1: Host
let r2: Host

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 2, wanted: 2, ...(await install(dir, '0.6.0')) })
  ;[r1, r2] = cluster.replicas as [Host, Host]
  db = await cluster.connect()
  await model.write(db, KEYS)
  await until('the snapshots', () => [r1, r2].every((each) => countOf(each, 'snapshotCommitted') > 0))
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

async function coppice(...args: string[]): Promise<string> {
  const { code, out, err } = await runNode([COMMAND, '--config', cluster.addresses.join(), ...args])
  expect(code, out + err).toBe(0)
  return out
}

function use(server: Host, command: string, ...flags: string[]): Host {
  server.command = command
  server.args = [...server.args.slice(0, server.args.indexOf('--config') + 2), ...flags]
  return server
}

async function restart(server: Host, command: string, ...flags: string[]): Promise<void> {
  await server.kill()
  await use(server, command, ...flags).start()
  await cluster.whole()
}

async function wipe(server: Host, command: string): Promise<void> {
  await makeMembers(cluster, (server === r1 ? r2 : r1).id)
  await server.kill()
  rmSync(server.dataDir, { recursive: true })
  server.events.length = 0
  await use(server, command).start()
  await makeMembers(cluster, server.id, (server === r1 ? r2 : r1).id)
  expect(server.events).toContainEqual(expect.objectContaining({ event: 'transferDone', how: 'full' }))
}

/** Writes a round, and waits for a snapshot of r1. Resolves to whether that has the whole round. */
async function writeUntilSnapshot(): Promise<boolean> {
  const before = countOf(r1, 'snapshotCommitted')
  await model.write(db, KEYS.slice(50, 1_000))
  await until('a snapshot', () => countOf(r1, 'snapshotCommitted') > before)
  const newest = r1.events.findLast(({ event }) => event === 'snapshotCommitted')!
  return Number(newest['index']) > model.history.at(-1)!.version
}

/** Overwrites a few bytes in every megabyte of the value files. */
function damage({ dataDir }: Host): void {
  for (const path of readdirSync(join(dataDir, 'values')).map((name) => join(dataDir, 'values', name))) {
    const fd = openSync(path, 'r+')
    for (let at = statSync(path).size - 100; at > 100_000; at -= 1_000_000) writeSync(fd, 'damage', at)
    closeSync(fd)
  }
}

test('a store of 0.6.0 is converted while it serves, whenever it is killed, and gives up its old space', async () => {
  await r1.kill()
  await cluster.restartAll(cluster.processes.filter((server) => server !== r1))
  db = await cluster.connect()
  use(r1, COMMAND, '--value-cache', '256KiB')
  const writes = model.write(db, KEYS.slice(0, 100))
  for (const step of ['recovered', 'valuesMoved', 'snapshotCommitted']) {
    r1.onEvent = ({ event }) => event === step && r1.signal('SIGKILL')
    expect((await r1.runToEnd()).signal).toBe('SIGKILL')
  }
  r1.onEvent = undefined
  await Promise.all([r1.start(), writes])
  await makeMembers(cluster, 'r1', 'r2')
  await until('a small lmdb file', () => mibOf(r1, 'replica.lmdb') < 5)
  expect(mibOf(r1, 'values')).toBeGreaterThan(45)
  for (let i = 0; i < 3; i++) await long.write(db, [0])
  // The next test needs a log that has been cut. A snapshot in a pause of the first round can be too early for that.
  if (!(await writeUntilSnapshot())) await writeUntilSnapshot()
  await restart(r1, COMMAND, '--value-cache', '256KiB')
  await makeMembers(cluster, 'r1', 'r2')
  await model.check(db)
  await model.checkHistory(db)
  await coppice('verify')
})

test('a new member writes the values that it receives to its files', async () => {
  await wipe(r2, COMMAND)
  await long.check(db)
  await long.checkHistory(db)
  await model.check(db)
  await model.checkHistory(db)
  await until('all values in files', () => mibOf(r2, 'values') > 45)
})

test('damaged values are never served, and are repaired from the other member', async () => {
  await makeMembers(cluster, 'r1', 'r2')
  damage(r1)
  await model.check(db)
  await until('the repair', () => countOf(r1, 'valuesRepaired') > 0)
  await coppice('verify')
  expect(countOf(r1, 'valueLost')).toBe(0)
})

test('a backup is restored into value files', async () => {
  await until('a backup', () => coppice('backup', file))
  await cluster.beginAnew(r1, () => coppice('restore', file, r1.dataDir))
  expect(mibOf(r1, 'values')).toBeGreaterThan(25)
  await model.check((db = await cluster.connect()))
})

test('a replica that lacks its value files starts, and copies the values', async () => {
  await makeMembers(cluster, 'r1')
  await r2.kill()
  rmSync(join(r2.dataDir, 'values'), { recursive: true })
  await r2.start()
  await makeMembers(cluster, 'r2', 'r1')
  await coppice('verify')
  await makeMembers(cluster, 'r2')
  await r1.kill()
  await model.check(db)
})

test('a lone replica reports a value that it has lost, keeps running, and recovers when the key is written', async () => {
  await cluster.stop()
  cluster = await Cluster.start({ configServers: 1, replicas: 1, wanted: 1, replicaFlags: ['--value-cache', '0'] })
  ;[r1, db] = [cluster.replicas[0]!, await cluster.connect()]
  // The newest values have another copy in the history that is in memory.
  const keys = upTo(240)
  model.current.clear()
  await model.write(db, keys)
  damage(r1)
  const read = (n: number) =>
    db.kv.get(model.keyOf(n)).then(
      () => undefined,
      (error: Error) => ({ n, error }),
    )
  let failed
  for (let n = 0; failed === undefined && n < keys.length; n++) failed = await read(n)
  expect(failed?.error.message).toContain('put or delete its key')
  const swap = db.kv.condPut(model.keyOf(failed!.n), 'other', 'next')
  await expect(swap).rejects.toMatchObject({ outcome: 'not-applied' })
  await expect(swap).rejects.toThrow(`the value of the key "${model.keyOf(failed!.n)}" is damaged`)
  const { out } = await runNode([COMMAND, '--config', cluster.addresses.join(), 'doctor'])
  expect(out).toMatch(/r1 has .*damaged value/)
  await model.write(db, keys)
  await model.check(db)
  expect((await cluster.admin.status(r1.address, 'replica')).note).toBe('')
  await until('a backup', () => coppice('backup', `${file}-lone`))
})
