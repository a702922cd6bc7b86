// The history of a cluster of real processes through an upgrade from 0.3.0, restarts and transfers. Watches
// stay open from the upgrade on. The tests run in order, on one cluster.
import { randomUUID } from 'node:crypto'
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { MAX_VALUE_BYTES } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster, runScript } from '../../kit/cluster.ts'
import { rounds, until } from '../../kit/index.mjs'
import { install } from '../support/released-packages.ts'
import { watchersOf, Writer, type Watcher } from '../support/watchers.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-journal-'))
const TODAY = fileURLToPath(new URL('../support/small-log-replica.mjs', import.meta.url))
const RELEASED = join(dir, 'replica.mjs')
const VALUE_BYTES = 20_000
/** A value that gets a block of its own. */
const LARGE_BYTES = rounds(500_000, MAX_VALUE_BYTES)

let cluster: Cluster
let db: Db
let writer: Writer
let watchers: Watcher[]
/** The versions of the key `bulk`. Its nth value begins with n. */
const versions: number[] = []
/** The version at which a deleted key had a large value. */
let largeAt: number | undefined

beforeAll(async () => {
  const released = await install(dir, '0.3.0')
  cpSync(TODAY, RELEASED)
  cluster = await Cluster.start({
    configServers: 1,
    replicas: 2,
    wanted: 2,
    scripts: { r1: RELEASED, r2: RELEASED },
    ...released,
  })
  db = await cluster.connect()
  await writeUntilCompacted()
  for (const replica of cluster.replicas) replica.command = TODAY
  await cluster.restartAll()
  await cluster.whole()
  db = await cluster.connect()
  watchers = await watchersOf(cluster, 'busy/', 3)
  writer = new Writer(db, 'busy/', 2, 20)
})
afterAll(async () => {
  await writer?.stop()
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

const count = (id: string, name: string): number => cluster.byId(id).events.filter(({ event }) => event === name).length

async function put(): Promise<void> {
  versions.push((await db.kv.put('bulk', String(versions.length).padEnd(VALUE_BYTES))).version)
}

/** Writes until every member has taken a snapshot and compacted its log. */
async function writeUntilCompacted(): Promise<void> {
  const before = (await cluster.members()).map(({ id }) => [id, count(id, 'logCut')] as const)
  await until('a snapshot of every member', async () => {
    await put()
    return before.every(([id, cuts]) => count(id, 'logCut') > cuts)
  })
}

async function expectPastValues(from: Db): Promise<void> {
  const listed: string[] = []
  for await (const { version, value } of from.kv.history('bulk')) listed.push(`${version} ${Number(value)}`)
  expect(listed.toReversed()).toEqual(versions.map((version, n) => `${version} ${n}`))
  expect(Number(await from.kv.get('bulk', { at: versions[1]! }))).toBe(1)
  if (largeAt !== undefined) expect((await from.kv.get('large', { at: largeAt }))?.length).toBe(LARGE_BYTES)
}

async function expectWholeHistory(): Promise<void> {
  await expectPastValues(db)
  const watched: number[] = []
  for await (const event of db.kv.watch('bulk', { from: 1 })) {
    if (event.type === 'put') watched.push(Number(event.value))
    if (watched.length === versions.length) break
  }
  expect(watched).toEqual(versions.map((_, n) => n))
}

/** Makes a new replica the only member. It must copy a snapshot, and then serves every read. */
async function moveTo(id: string): Promise<void> {
  const replica = await cluster.addReplica(id)
  runScript(replica, TODAY)
  await replica.start()
  await until(`${id} to register`, async () => (await cluster.view()).state.servers.some((each) => each.id === id))
  await until(`${id} to take over`, () => cluster.admin.reconfigure([id], randomUUID()).then(({ ok }) => ok))
  await cluster.whole([id])
  expect(replica.events).toContainEqual(expect.objectContaining({ event: 'transferDone', how: 'full' }))
}

test('the history in a snapshot of 0.3.0 is kept, and later snapshots do not hold it', async () => {
  await writeUntilCompacted()
  await expectWholeHistory()
  const { events, dataDir } = cluster.byId('r2')
  expect(events.findLast(({ event }) => event === 'snapshotCommitted')!['bytes']).toBeLessThan(2 * VALUE_BYTES)
  expect(readdirSync(join(dataDir, 'journal'))).toHaveLength(1)
})

test('a new member receives the whole history, and still has it after it was killed', async () => {
  // More than the tail that a replica keeps in memory, so that reads must go to the disk.
  while (versions.length < 150) await put()
  largeAt = (await db.kv.put('large', 'x'.repeat(LARGE_BYTES))).version
  await db.kv.delete('large')
  await moveTo('r3')
  await expectWholeHistory()
  await writeUntilCompacted()
  await cluster.byId('r3').kill()
  await cluster.byId('r3').start()
  await expectWholeHistory()
})

test('the watches have received every change once', async () => {
  await writer.stop()
  for (const watcher of watchers) await watcher.finish(writer.written)
  expect(cluster.replicas.map(({ id }) => count(id, 'historyLost'))).toEqual([0, 0, 0])
})
