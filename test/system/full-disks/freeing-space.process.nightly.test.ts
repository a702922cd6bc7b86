// Deletes free the space of a real server's value files although its disk is full (V4).
import { readdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Db } from '@coppice/vkv'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { until } from '../../kit/index.mjs'
import { canMount, mountDisk } from '../support/full-disk.ts'
import { countOf, makeMembers, mibOf, upTo, ValueModel } from '../support/large-values.ts'

const ONE = { configServers: 1, replicas: 1, wanted: 1 }
const VALUE_BYTES = 2 ** 15
const PER_MIB = 2 ** 20 / VALUE_BYTES
const DISK_MIB = 1_100
const BALLAST_MIB = 32

const grow = (db: Db, model: ValueModel, mib: number) =>
  model.write(
    db,
    upTo(mib * PER_MIB).map((n) => model.current.size + n),
  )

const isRefused = (write: Promise<unknown>) =>
  write.then(
    () => false,
    ({ code }: { code: string }) => code === 'NO_SPACE',
  )

async function deleteMost(db: Db, model: ValueModel, keepEvery = 10) {
  const deleted = [...model.current.keys()].filter((_, i) => i % keepEvery !== 0)
  for (const key of deleted) model.current.delete(key)
  await Promise.all(deleted.map((key) => db.kv.delete(key)))
}

/** Writes about this much log that frees nothing. */
async function deleteAbsent(db: Db, mib: number) {
  const absent = upTo(500).map((n) => String(n).padEnd(1_000, 'x'))
  for (let n = 0; n < 2 * mib; n++) await Promise.all(absent.map((key) => db.kv.delete(key)))
}

async function expectDeletesToFreeSpace(cluster: Cluster, db: Db, model: ValueModel) {
  await deleteMost(db, model)
  await until('a write', () => model.write(db, [0]).then(() => true))
  await until('the space to be reclaimed', () => mibOf(cluster.replicas[0]!, 'values') < 150)
  await model.check(db)
}

test.runIf(canMount).each([
  { freeMib: 30, restarts: false, loadMib: DISK_MIB },
  { freeMib: 0, restarts: false, loadMib: DISK_MIB },
  // A restart removes the log's idle files, whose space the other program then takes too.
  { freeMib: 0, restarts: true, loadMib: DISK_MIB },
  // Space is ample until the other program takes it, so the log is still long.
  { freeMib: 0, restarts: false, loadMib: 400 },
  { freeMib: 0, restarts: true, loadMib: 400 },
])(
  'with $freeMib MiB free after writing up to $loadMib MiB, scattered deletes free space without a command (after a restart: $restarts)',
  { timeout: 600_000 },
  async ({ freeMib, restarts, loadMib }) => {
    const isAmple = loadMib < DISK_MIB
    const { parent, fill } = mountDisk(isAmple ? 1_600 : DISK_MIB)
    const cluster = await Cluster.start({ ...ONE, parent })
    onTestFinished(() => cluster.stop())
    const db = await cluster.connect()
    const model = new ValueModel(VALUE_BYTES)
    const r1 = cluster.replicas[0]!
    const load = model.write(db, upTo(loadMib * PER_MIB))
    if (isAmple) {
      await load
      // After a snapshot and a restart, no snapshot is due and the log has no idle files.
      const snapshots = countOf(r1, 'snapshotCommitted')
      while (countOf(r1, 'snapshotCommitted') === snapshots) await model.write(db, upTo(PER_MIB))
      await r1.stop().then(() => r1.start())
      await cluster.whole()
    } else await expect(load).rejects.toMatchObject({ code: 'NO_SPACE' })
    await until('the ballast', () => mibOf(r1, 'log/reserve') === BALLAST_MIB)
    if (isAmple && restarts) {
      await fill(20)
      for (const key of upTo(2 * PER_MIB).map((n) => model.keyOf(n))) {
        model.current.delete(key)
        await db.kv.delete(key)
      }
      await until(
        'a compacted log',
        () => readdirSync(join(r1.dataDir, 'log')).filter((name) => name.endsWith('.idle')).length >= 3,
      )
    }
    if (restarts) await r1.kill().then(() => r1.start())
    await cluster.whole()
    await fill(freeMib)
    await expectDeletesToFreeSpace(cluster, db, model)
  },
)

/** The log is so long that a snapshot is due once space is short. */
async function startOnFullDisk() {
  const { parent, fill } = mountDisk(1_600)
  const cluster = await Cluster.start({ ...ONE, parent })
  onTestFinished(() => cluster.stop())
  const db = await cluster.connect()
  const model = new ValueModel(VALUE_BYTES)
  const snapshots = () => countOf(cluster.replicas[0]!, 'snapshotCommitted')
  await grow(db, model, 350)
  for (const before = snapshots(); snapshots() === before;) await grow(db, model, 1)
  await grow(db, model, 40)
  await until('the ballast', () => mibOf(cluster.replicas[0]!, 'log/reserve') === BALLAST_MIB)
  // A replica that saw the disk filling would still take that snapshot.
  cluster.replicas[0]!.signal('SIGSTOP')
  await fill(0)
  cluster.replicas[0]!.signal('SIGCONT')
  return { cluster, db, model, fill }
}

test.runIf(canMount)('deletes free space after a program has kept the disk full', { timeout: 600_000 }, async () => {
  const { cluster, db, model, fill } = await startOnFullDisk()
  for (let n = 0; n < 300; n++) await fill(0).then(() => sleep(20))
  await expectDeletesToFreeSpace(cluster, db, model)
})

test.runIf(canMount)('the log of a small store keeps taking deletes on a full disk', { timeout: 600_000 }, async () => {
  const { parent, fill } = mountDisk(DISK_MIB)
  const cluster = await Cluster.start({ ...ONE, parent })
  onTestFinished(() => cluster.stop())
  const db = await cluster.connect()
  const model = new ValueModel(VALUE_BYTES)
  await grow(db, model, 1)
  await until('the ballast', () => mibOf(cluster.replicas[0]!, 'log/reserve') === BALLAST_MIB)
  await fill(0)
  await until('the replica to notice', () => countOf(cluster.replicas[0]!, 'diskLow') > 0)
  await deleteAbsent(db, 200)
  await deleteMost(db, model)
  await model.check(db)
})

test.runIf(canMount)('a full disk refuses new jobs, and lets a queue empty', { timeout: 600_000 }, async () => {
  const { parent, fill } = mountDisk(400)
  const cluster = await Cluster.start({ ...ONE, parent })
  onTestFinished(() => cluster.stop())
  const db = await cluster.connect()
  const queue = db.queue('mail', { attempts: 1 })
  await Promise.all(upTo(100).map(() => queue.enqueue('x'.repeat(VALUE_BYTES))))
  await db.kv.put('old', 'value')
  await until('the ballast', () => mibOf(cluster.replicas[0]!, 'log/reserve') > 0)
  await fill(0)
  await until('a refusal', () => isRefused(db.kv.put('new', 'value')))
  const growing = [queue.enqueue(1), db.kv.txn().increment('sent').commit(), db.kv.expire('old', '1d')]
  expect(await Promise.all(growing.map(isRefused))).toEqual([true, true, true])
  const worker = queue.work((job) => job.complete(db.kv.txn().increment('sent')), { concurrency: 8, ttl: '1m' })
  await worker.idle({ timeout: '1m' })
  await db.kv.transact(async (t) => (await t.get('old')) && t.delete('old'))
  expect(await db.kv.getMany(['sent', 'old'])).toEqual(['100', undefined])
})

test.runIf(canMount)(
  'the log of a full disk keeps taking entries that free nothing',
  { timeout: 600_000 },
  async () => {
    const { cluster, db, model } = await startOnFullDisk()
    await sleep(2_500)
    // This is more than all idle files of the log hold.
    await deleteAbsent(db, 200)
    await expectDeletesToFreeSpace(cluster, db, model)
  },
)

test.runIf(canMount)(
  'a full disk frees the values of the history without a further delete',
  { timeout: 600_000 },
  async () => {
    const { parent, fill } = mountDisk(2_400)
    const cluster = await Cluster.start({ ...ONE, parent, replicaFlags: ['--history', '2GiB'] })
    onTestFinished(() => cluster.stop())
    const r1 = cluster.replicas[0]!
    const db = await cluster.connect()
    const model = new ValueModel(VALUE_BYTES)
    await grow(db, model, 750)
    const snapshots = countOf(r1, 'snapshotCommitted')
    await deleteMost(db, model, 3)
    await until('a snapshot', () => countOf(r1, 'snapshotCommitted') > snapshots)
    expect(mibOf(r1, 'values')).toBeGreaterThan(700)
    r1.signal('SIGSTOP')
    await fill(0)
    r1.signal('SIGCONT')
    await until('the space to be reclaimed', () => mibOf(r1, 'values') < 350)
    await until('a write', () => model.write(db, [0]).then(() => true))
    await model.check(db)
  },
)

test.runIf(canMount)('the history keeps the deletes on a completely full disk', { timeout: 600_000 }, async () => {
  const { parent, fill } = mountDisk(DISK_MIB)
  const cluster = await Cluster.start({ ...ONE, parent })
  onTestFinished(() => cluster.stop())
  const r1 = cluster.replicas[0]!
  const db = await cluster.connect()
  const model = new ValueModel(VALUE_BYTES)
  await grow(db, model, 80)
  // The program also takes the space that the replica gives up.
  for (let n = 0; n < 40; n++) await sleep(100).then(() => fill(0))
  // These 300 values fill many blocks of the journal, more than stay in memory.
  for (const prefix of ['big/0000', 'big/0001', 'big/0002']) await db.kv.deleteRange({ prefix })
  const at = model.history.at(-1)!.version
  for (const { key, write } of model.history.slice(0, 290))
    expect((await db.kv.get(key, { at })) === model.valueOf(write), key).toBe(true)
  expect(countOf(r1, 'historyLost')).toBe(0)
})

test.runIf(canMount)('a value file that is deleted on a full disk is reported', { timeout: 600_000 }, async () => {
  const { parent, fill } = mountDisk(DISK_MIB)
  const cluster = await Cluster.start({ ...ONE, parent })
  onTestFinished(() => cluster.stop())
  const r1 = cluster.replicas[0]!
  const db = await cluster.connect()
  const model = new ValueModel(VALUE_BYTES)
  await grow(db, model, 80)
  for (let n = 0; n < 20; n++) await sleep(100).then(() => fill(0))
  const dir = join(r1.dataDir, 'values')
  rmSync(join(dir, readdirSync(dir).sort()[0]!))
  await until('the report', () => countOf(r1, 'storeDamaged') > 0)
  await model.check(db)
})

test.runIf(canMount).each([
  { source: 'the log', missedMib: 1 },
  { source: 'a snapshot', missedMib: 500 },
])(
  'a member that has outgrown its disk returns after deletes, from $source',
  { timeout: 600_000 },
  async ({ missedMib }) => {
    const { parent } = mountDisk(900)
    const cluster = await Cluster.start({ configServers: 1, replicas: 3 })
    onTestFinished(() => cluster.stop())
    const r3 = cluster.byId('r3')
    await cluster.beginAnew(cluster.byId('r1'), () => symlinkSync(parent, r3.dataDir))
    const db = await cluster.connect()
    const model = new ValueModel(VALUE_BYTES)
    while ((await cluster.members()).includes(r3)) await grow(db, model, 8)
    await grow(db, model, missedMib)
    await deleteMost(db, model)
    await until('the member to return with its space reclaimed', async () => {
      return (await cluster.members()).includes(r3) && mibOf(r3, 'values') < 300
    })
    await makeMembers(cluster, 'r3', 'r1', 'r2')
    await model.check(db)
  },
)
