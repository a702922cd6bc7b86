// The past after outages and restores: which point a time selects, what a client that resumes is told, and how an
// overwritten secret is removed.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import { pause } from '../../kit/index.mjs'
import { findTool } from '../support/tools.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-past-'))
const file = join(dir, 'saved.backup')
const etcdctl = findTool('etcdctl')
let cluster: Cluster
let db: Db
/** A time at which the order was paid, and the version of that write. */
let paid: { at: string; version: number }

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 2, wanted: 2 })
  db = await cluster.connect()
}, 300_000)
afterAll(async () => {
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

const coppice = (...args: string[]): Promise<Ran> => runCommand([...args, '--config', cluster.addresses.join()])
const undoToPaid = (): Promise<Ran> => coppice('kv', 'undo', 'orders/', '--to', paid.at, '--dry-run', '-o', 'json')

async function succeed(...args: string[]): Promise<string> {
  const { code, out, err } = await coppice(...args)
  expect(code, err).toBe(0)
  return out
}

async function restore(): Promise<void> {
  const first = cluster.byId('r1')
  await cluster.beginAnew(first, () => succeed('restore', file, first.dataDir))
  // The restored cluster has a new id, so its backups would not replace the file.
  rmSync(file)
  db = await cluster.connect()
}

async function restartAll(meanwhile: () => unknown): Promise<void> {
  await Promise.all(cluster.processes.map((each) => each.kill()))
  await meanwhile()
  await Promise.all(cluster.processes.map((each) => each.start()))
  db = await cluster.connect()
  await db.kv.put('restarted', '', { timeout: '60s' })
}

function remove(name: string, ...ids: string[]): void {
  for (const id of ids) rmSync(join(cluster.byId(id).dataDir, name))
}

function etcd(path: string, body: object): Promise<Response> {
  return fetch(`http://${cluster.byId('r2').address}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })
}

/** Returns whether an etcd watch of the order gets an event, or is told to list again. */
async function resumed(revision: number): Promise<string | undefined> {
  const { body } = await etcd('watch', { create_request: { key: btoa('orders/1'), start_revision: revision } })
  for await (const part of body!) {
    const outcome = /events|compact_revision/.exec(Buffer.from(part).toString())
    if (outcome !== null) return outcome[0]
  }
  return undefined
}

async function valuesOf(key: string): Promise<unknown[]> {
  const values = []
  for await (const { value } of db.kv.history(key)) values.push(value)
  return values
}

async function backupAt(id: string): Promise<Buffer> {
  return Buffer.from(await (await fetch(`http://${cluster.byId(id).address}/backup`)).arrayBuffer())
}

test('after a restore, a client of either API that resumes is told to list again', async () => {
  const { version } = await db.kv.put('orders/1', 'paid')
  await pause(500)
  paid = { at: new Date().toISOString(), version }
  await pause(1_000)
  const saved = await db.kv.put('orders/1', 'damaged')
  await succeed('backup', file)
  const lost = await db.kv.put('orders/1', 'lost')
  await restore()

  for (const seen of [paid, saved, lost]) expect(await resumed(seen.version + 1)).toBe('compact_revision')
  const list = (revision: number) => etcd('kv/range', { key: btoa('orders/1'), revision })
  expect(await (await list(lost.version)).text()).toContain('compacted')
  await expect(db.kv.watch('', { from: lost.version + 1 }).ready).rejects.toMatchObject({ code: 'COMPACTED' })
  await expect(db.kv.get('orders/1', { at: lost.version })).rejects.toMatchObject({ code: 'COMPACTED' })

  const { header } = (await (await list(0)).json()) as { header: { revision: string } }
  expect(Number(header.revision)).toBeGreaterThan(lost.version)
  await db.kv.put('orders/1', 'later')
  expect(await resumed(Number(header.revision) + 1)).toBe('events')
  expect(await (await list(Number(header.revision))).text()).toContain(btoa('damaged'))
})

test('a timestamp selects the right point after restores, and after an outage that log time has missed', async () => {
  expect(JSON.parse((await undoToPaid()).out)).toMatchObject({ to: paid.version })
  await restartAll(() => remove('time', 'r1', 'r2'))
  expect(JSON.parse((await undoToPaid()).out)).toMatchObject({ to: paid.version })
  // This member has copied the restored state.
  await succeed('backup', file, '--from', cluster.byId('r2').address)
  await restore()
  expect(JSON.parse((await undoToPaid()).out)).toMatchObject({ to: paid.version })
  const leastAgeMs = Date.now() - Date.parse(paid.at)
  const { versions } = JSON.parse(await succeed('kv', 'history', 'orders/1', '-o', 'json'))
  expect(versions.at(-1).agoMs).toBeGreaterThan(leastAgeMs)
})

test('if the point of a timestamp is not certain, undo and reads refuse it and list versions', async () => {
  await restartAll(() => remove('timeline', 'r1', 'r2'))
  const undo = await coppice('kv', 'undo', 'orders/', '--to', paid.at, '--yes')
  expect(undo).toMatchObject({ code: 4, err: expect.stringMatching(/^\d+ .* put orders\/1$/m) })
  expect(await db.kv.get('orders/1')).toBe('later')
  expect(await coppice('kv', 'get', 'orders/1', '--at', paid.at)).toMatchObject({
    code: 4,
    err: expect.stringMatching(/^\d+ .* put orders\/1$/m),
    out: '',
  })
  await expect(db.kv.indexAgo(Date.now() - Date.parse(paid.at))).rejects.toMatchObject({
    code: 'CONFLICT',
    message: expect.stringContaining('between versions'),
  })
})

test('undo refuses a point among undated writes, even if no restore has followed them', async () => {
  const { version } = await db.kv.put('undated', 'good')
  await pause(1_000)
  const at = new Date().toISOString()
  await pause(500)
  await db.kv.put('undated', 'bad')
  await restartAll(() => undefined)
  await restartAll(() => remove('timeline', 'r1', 'r2'))
  const undo = await coppice('kv', 'undo', 'undated', '--to', at, '--yes')
  expect(undo).toMatchObject({ code: 4, err: expect.stringContaining(`between versions ${version} and`) })
  expect(await db.kv.get('undated')).toBe('bad')
})

test.skipIf(etcdctl === undefined)(
  'a snapshot of etcdctl lacks compacted revisions, which undo still has',
  async () => {
    await db.kv.put('secret', 'first-secret')
    const { version } = await db.kv.put('secret', 'second-secret')
    await db.kv.put('secret', 'encrypted')
    const endpoint = ['--endpoints', cluster.byId('r2').address, '--command-timeout', '60s', '--dial-timeout', '20s']
    for (const args of [
      ['compact', `${version}`],
      ['snapshot', 'save', file],
    ])
      expect(spawnSync(etcdctl!, [...endpoint, ...args], { env: {} }).status).toBe(0)
    expect(['first-secret', 'second-secret'].map((each) => readFileSync(file).includes(each))).toEqual([false, true])
    expect(await valuesOf('secret')).toContain('first-secret')
  },
)

test('a purge removes old values from all members and from their backups, also after a restart', async () => {
  await db.kv.put('key', 'purged-value')
  const { version } = await db.kv.put('key', 'kept-value')
  await db.kv.put('key', 'current')
  const events = db.kv.watch('key')
  await events.ready
  expect(await coppice('kv', 'purge-history')).toMatchObject({ code: 2 })
  expect((await coppice('kv', 'purge-history', '--yes', '--before', `${version + 1e6}`)).err).toContain('newest entry')
  await succeed('kv', 'purge-history', '--yes', '--before', `${version}`)
  expect(await valuesOf('key')).toEqual(['current', 'kept-value'])
  await expect(db.kv.get('key', { at: version - 1 })).rejects.toMatchObject({ code: 'COMPACTED' })
  expect(await resumed(version - 1)).toBe('compact_revision')
  for (const id of ['r1', 'r2']) {
    const backup = await backupAt(id)
    expect([backup.includes('purged-value'), backup.includes('kept-value')]).toEqual([false, true])
  }
  await succeed('kv', 'purge-history', '--yes')
  await succeed('kv', 'purge-history', '--yes', '--before', '1h')
  const next = await db.kv.put('key', 'next')
  for await (const event of events) if (event.type === 'put' && event.version === next.version) break
  // The blocks after the purged ones must be readable from the disk.
  for (const letter of 'abc') await db.kv.put('large', letter.repeat(200_000))
  for (const { address } of cluster.replicas) await (await fetch(`http://${address}/backup?history=none`)).arrayBuffer()
  await restartAll(() => undefined)
  expect(await valuesOf('large')).toHaveLength(3)
  expect(await valuesOf('key')).toEqual(['next', 'current'])
})

test('a purge warns if purged values share a block with later ones, and names the point that drops it', async () => {
  await db.kv.put('shared', 'purged')
  const { version } = await db.kv.put('shared', 'kept')
  await db.kv.put('shared', 'later')
  // A large value ends the open block.
  await db.kv.put('large', 'd'.repeat(200_000))
  const purge = async (before: unknown) => (await coppice('kv', 'purge-history', '--yes', '--before', `${before}`)).err
  const [, blockEnd] = /purge with --before (\d+)/.exec(await purge(version)) ?? []
  expect(await purge(blockEnd)).toBe('')
})

test('a backup with --no-history restores only the current values', async () => {
  await db.kv.put('shared', 'newest')
  await succeed('backup', file, '--no-history')
  expect(await valuesOf('shared')).toEqual(['newest', 'later'])
  await restore()
  expect(await valuesOf('shared')).toEqual(['newest'])
})

test('after reset-cluster-id, versions are new, and a client of either API that resumes is told to list again', async () => {
  const copy = (...ids: string[]): void => {
    for (const id of ids)
      cpSync(cluster.byId(id).dataDir, join(dir, id), { recursive: true, filter: (path) => !statSync(path).isSocket() })
  }
  const saved = await db.kv.put('orders/1', 'saved')
  await succeed('backup', file)
  // The two replicas have different logs.
  const primary = await cluster.primary()
  await cluster.replicas.find((each) => each !== primary)!.kill()
  await expect(db.kv.put('unshared', '', { timeout: 500 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  await restartAll(() => copy(...cluster.processes.map(({ id }) => id)))
  const lost = await db.kv.put('orders/1', 'lost')
  await restartAll(() => {
    for (const { id, dataDir } of cluster.processes) {
      rmSync(dataDir, { recursive: true })
      cpSync(join(dir, id), dataDir, { recursive: true })
    }
    const name = `again-${Math.floor(Date.now() / 1_000)}`
    return succeed('reset-cluster-id', '--as', name, ...cluster.processes.map((each) => each.dataDir))
  })
  await Promise.all(Array.from({ length: 100 }, () => db.kv.put('passing', '')))
  // One member has copied the state of the other, and neither may depend on this file.
  cluster.forgetClusterId()
  await cluster.whole()
  await restartAll(() => remove('timeline', 'r1', 'r2'))
  await expect(db.kv.get('orders/1', { at: lost.version })).rejects.toMatchObject({ code: 'COMPACTED' })
  const { version } = await db.kv.put('orders/1', 'again')
  for (const from of [lost.version + 1, version + 2 ** 32]) {
    expect(await resumed(from)).toBe('compact_revision')
    await expect(db.kv.watch('', { from }).ready).rejects.toMatchObject({ code: 'COMPACTED' })
  }
  expect(await resumed(version)).toBe('events')
  expect(await db.kv.get('orders/1', { at: saved.version })).toBe('saved')
  await succeed('verify')

  await restore()
  expect((await db.kv.put('orders/1', 'restored')).version).toBeGreaterThan(version)
})
