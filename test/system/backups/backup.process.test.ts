// Backups of a cluster that serves, and of what is left of one; and the clusters that begin with them.
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import { until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'
import { newsOf } from '../support/news.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-backup-'))
const whole = join(dir, 'whole.backup')
const rest = join(dir, 'rest.backup')
let cluster: Cluster

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 3 })
}, 300_000)
afterAll(async () => {
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

async function done(args: readonly string[]): Promise<Ran> {
  const ran = await runCommand(args)
  expect(ran, ran.err).toMatchObject({ code: 0 })
  return ran
}

const SETTINGS_TABLE = 14

/** The number of rows in each table of the store, with which the members' common hash begins. */
async function rowCounts(): Promise<number[]> {
  const { out } = await done(['verify', '--config', cluster.addresses.join(','), '-o', 'json'])
  const { equal, members } = JSON.parse(out) as { equal: boolean; members: { hash: string }[] }
  expect(equal).toBe(true)
  return /^(\d+-)+?(?=[\da-f]{16}-)/.exec(members[0]!.hash)![0].match(/\d+/g)!.map(Number)
}

test('a backup under load is complete, holds only committed data, and is readable only by its owner', async () => {
  const load = new Load(await cluster.connect(), 'loaded', 32)
  await load.moreWrites()
  const { out } = await done(['backup', whole, '--config', cluster.addresses.join(','), '-o', 'json'])
  await load.finish()
  expect(JSON.parse(out)).toMatchObject({ file: whole, committed: true, group: 'main' })
  expect(statSync(whole).mode & 0o777).toBe(0o600)
  expect((await done(['backup', 'verify', whole])).out).toMatch(/^whole: /)
  expect(readdirSync(dir)).toEqual(['whole.backup'])
})

/** All that the cluster had is gone but the backup. */
async function restore(backup: string): Promise<void> {
  const first = cluster.byId('r1')
  await cluster.beginAnew(first, async () => void (await done(['restore', backup, first.dataDir])))
}

test('a restored cluster has the same state, and reuses no version or fencing token', async () => {
  const db = await cluster.connect()
  const { token: fence } = await db.lock('job', { ttl: '5m' })
  const charged = await db.kv.put('charge', 'once', { idempotencyKey: 'charge-7', idempotencyTtl: '1h' })
  const [counts, entries] = [await rowCounts(), await db.kv.range().toArray()]
  await done(['backup', whole, '--config', cluster.addresses.join(',')])
  const watch = db.kv.watch()
  await watch.ready
  const news = newsOf(watch)

  await restore(whole)
  // The restored cluster has recorded the outage, so that the lock's holder gets its grace period.
  expect(await rowCounts()).toEqual(counts.with(SETTINGS_TABLE, 1))
  expect(await news).toMatchObject({ code: 'WRONG_CLUSTER' })
  await expect(db.kv.get('charge')).rejects.toMatchObject({ code: 'WRONG_CLUSTER' })

  const anew = await cluster.connect()
  expect(await anew.kv.range().toArray()).toEqual(entries)
  const again = await anew.kv.put('charge', 'once', { idempotencyKey: 'charge-7', idempotencyTtl: '1h' })
  expect(again.version).toBe(charged.version)
  expect((await anew.kv.put('charge', 'twice')).version).toBeGreaterThan(2 ** 44)
  const { token: later } = await anew.lock('other')
  expect(later).toBeGreaterThan(Math.max(fence, 2 ** 44))
  const old = anew.kv.watch('', { from: charged.version })[Symbol.asyncIterator]()
  await expect(old.next()).rejects.toMatchObject({ code: 'COMPACTED' })
  // The next test watches the log grow, which the renewals of this client's lock would also cause.
  await anew.close()
})

test('a backup of the last member holds all its writes, including unacknowledged ones', async () => {
  const db = await cluster.connect()
  await db.kv.put('answered', 'yes')
  await cluster.whole()
  const [, other, left] = await cluster.members()
  const end = async (): Promise<number> => (await cluster.admin.status(left!.address, 'replica')).nextIndex
  // Nobody can replace the member that holds up the write.
  await Promise.all(cluster.configServers.map((server) => server.kill()))
  other!.signal('SIGSTOP')
  const before = await end()
  db.kv.put('unanswered', 'perhaps').catch(() => undefined)
  await until('write at the last member', async () => (await end()) > before)
  await Promise.all(cluster.processes.filter((each) => each !== left).map((each) => each.kill()))

  const { err } = await done(['backup', rest, '--from', left!.address])
  expect(err).toContain(`there was no primary, so the file has everything on the disk of ${left!.id}`)
  await restore(rest)
  const { kv } = await cluster.connect()
  expect(await kv.getMany(['answered', 'unanswered'])).toEqual(['yes', 'perhaps'])
})
