// Backups, restores and recoveries with damaged values (V3). The tests run in order, and share a cluster.
import {
  closeSync,
  createReadStream,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readBackup } from '@coppice/replica/server'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { countOf, makeMembers, upTo, ValueModel } from '../support/large-values.ts'

const dir = mkdtempSync(join(tmpdir(), 'coppice-lost-values-'))
const file = join(dir, 'backup')
const ODD_KEY = 'lost\n\u001b[2J'
const IN_TAIL = ['compared', 'copied', 'deleted', 'ordered', 'replaced', 'returned']
const filler = new ValueModel(500_000)
const valueOf = (key: string) => `<${key}>`.padEnd(2_000, '.')
const itemsOf = (...keys: string[]) => keys.map((key) => ({ group: 'main', key }))

let cluster: Cluster
let db: Db
let r1: Host
let r2: Host

async function coppice(...args: string[]) {
  const { code, out, err } = await runCommand([...args, '-o', 'json', '--config', cluster.addresses.join()])
  return { code, err, ...(out === '' ? {} : JSON.parse(out)) }
}

/** All places are found first, because one replica could repair itself from another while a search runs. */
function damage(replicas: Host[], key: string, folder = 'values'): void {
  const places = replicas.map(({ dataDir }) => {
    const paths = readdirSync(join(dataDir, folder)).map((name) => join(dataDir, folder, name))
    const path = paths.findLast((each) => readFileSync(each).includes(`<${key}>`))!
    return { fd: openSync(path, 'r+'), at: readFileSync(path).lastIndexOf(`<${key}>`) + 99 }
  })
  for (const { fd, at } of places) writeSync(fd, '!', at)
  for (const { fd } of places) closeSync(fd)
}

/** Writes enough for a snapshot of an idle replica, and waits for one that has all earlier writes. */
async function age(...replicas: Host[]): Promise<void> {
  const before = replicas.map((each) => countOf(each, 'snapshotCommitted'))
  await filler.write(db, upTo(74))
  await until('the snapshots', () => replicas.every((each, i) => countOf(each, 'snapshotCommitted') > before[i]!))
}

async function etcdTxn(txn: object): Promise<void> {
  const body = JSON.stringify(txn, (name, value) => (name === 'key' || name === 'value' ? btoa(value) : value))
  const answer = await fetch(`http://${r1.address}/v3/kv/txn`, { method: 'POST', body })
  expect(await answer.json()).toMatchObject({ succeeded: true })
}

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 2, wanted: 2, replicaFlags: ['--value-cache', '0'] })
  ;[r1, r2] = cluster.replicas as [Host, Host]
  db = await cluster.connect()
  for (const key of ['first', 'second', ODD_KEY]) {
    await db.kv.put(key, valueOf(key), { ttl: '1h' })
    // Each gets its own block of the journal, because a repaired block holds further copies of its values.
    await filler.write(db, [0])
  }
  for (const key of ['in r1', 'in r2', 'in both']) {
    await db.kv.put('small', `<${key}>`.padEnd(200, '.'))
    await db.kv.delete('small')
    await filler.write(db, [0])
  }
  await age(r1, r2)
})
afterAll(async () => {
  await cluster?.stop()
  rmSync(dir, { recursive: true, force: true })
})

test('a backup is whole at the first attempt if each value and block is intact on some member', async () => {
  damage([r1], 'first')
  damage([r2], 'second')
  damage([r1], 'in r1', 'journal')
  damage([r2], 'in r2', 'journal')
  expect(await coppice('backup', file)).toMatchObject({ code: 0, err: expect.not.stringContaining('damage') })
  expect(await coppice('backup', 'verify', file)).toMatchObject({ code: 0, whole: true })
  const chunks: Buffer[] = []
  await readBackup(createReadStream(file), () => ({ snapshotChunk: (_, __, bytes) => chunks.push(Buffer.from(bytes)) }))
  // Each value is in the state and in the history.
  for (const key of ['first', 'second']) expect(chunks.filter((each) => each.includes(valueOf(key)))).toHaveLength(2)
  for (const key of ['in r1', 'in r2']) expect(chunks.some((each) => each.includes(`<${key}>`))).toBe(true)
})

test('a backup and verify say so if no member has a block of the history, until it is purged', async () => {
  expect(await coppice('verify')).toMatchObject({ code: 0 })
  damage([r1, r2], 'in both', 'journal')
  expect(await coppice('backup', file)).toMatchObject({
    code: 0,
    err: expect.stringContaining('the key history is dropped'),
  })
  const { code, err } = await coppice('verify')
  expect(code).toBe(4)
  expect([r1, r2].map((each) => countOf(each, 'historyLost'))).toEqual([0, 0])
  const [, version] = /damaged history before version (\d+)/.exec(err)!
  expect(await coppice('kv', 'purge-history', '--yes', '--before', version!)).toMatchObject({ code: 0, err: '' })
  expect(await coppice('verify')).toMatchObject({ code: 0 })
})

test('a value that is lost everywhere costs a backup and its restore only that key, which they name', async () => {
  damage([r1, r2], ODD_KEY)
  const partial = { code: 8, lost: itemsOf(ODD_KEY), err: expect.stringContaining(JSON.stringify(ODD_KEY)) }
  const written = await coppice('backup', dir, '--sequence', '1')
  expect(written).toMatchObject({ ...partial, file: expect.stringMatching(/-partial\.backup$/) })
  expect(await coppice('backup', 'verify', written.file)).toMatchObject({ ...partial, whole: false })
  expect(await coppice('backup', 'inspect', written.file)).toMatchObject({ code: 0, partial: true, lostValues: 1 })
  // A plain download could not tell that its file is incomplete.
  const { body } = await fetch(`http://${r1.address}/backup`)
  await expect(readBackup(body!)).rejects.toThrow(/cut off|terminated/)
  await db.kv.put(ODD_KEY, 'cured')
  await until('a whole backup', async () => (await coppice('backup', file)).code === 0)
  expect(await coppice('backup', 'inspect', file)).toMatchObject({ code: 0, partial: false, history: true })
  expect(await coppice('backup', file, '--no-history')).toMatchObject({ code: 0 })
  expect(await coppice('backup', 'inspect', file)).toMatchObject({ code: 0, partial: false, history: false })

  await cluster.beginAnew(r1, async () => {
    const restored = await coppice('restore', written.file, r1.dataDir)
    expect(restored).toMatchObject(partial)
    expect(restored.err).toContain('the key history is dropped')
  })
  db = await cluster.connect()
  expect(await db.kv.get(ODD_KEY)).toBeUndefined()
  for (const key of ['first', 'second']) expect(await db.kv.get(key)).toBe(valueOf(key))
  await filler.check(db)
})

test('a recovery replays a log that needs lost values, and keeps what its dry run has promised', async () => {
  await makeMembers(cluster, 'r1')
  await r2.kill()
  const merge = (version: number, text: string) =>
    db.kv.merge([{ key: 'merged', type: 'text', lca: { version }, incoming: { value: JSON.stringify(text) } }])
  for (const key of IN_TAIL) await db.kv.put(key, valueOf(key))
  await merge(0, valueOf('merged'))
  await age(r1)
  await db.kv.condPut('compared', valueOf('compared'), 'swapped')
  await db.kv.put('replaced', 'new')
  await db.kv.delete('deleted')
  await merge(0, 'more')
  const put = (key: string) => ({ request_put: { key, value: 'yes' } })
  await etcdTxn({ success: [{ request_range: { key: 'returned' } }, put('beside a read')] })
  await etcdTxn({ success: [{ request_put: { key: 'copied', ignore_value: true } }, put('beside a copy')] })
  await etcdTxn({ compare: [{ key: 'ordered', target: 'VALUE', result: 'LESS', value: 'z' }], success: [put('if')] })
  await db.kv.put('last', 'yes')
  const config = cluster.configServers[0]!
  await Promise.all([config.kill(), r1.kill()])

  const recover = (...flags: string[]) => coppice('recover', config.dataDir, r1.dataDir, ...flags)
  // The log has cured this key, so only the history is lost.
  damage([r1], 'replaced')
  expect(await recover('--dry-run')).toMatchObject({ code: 0, withoutHistory: ['main'] })
  expect(await recover()).toMatchObject({ code: 2, err: expect.stringContaining('the key history is dropped') })

  for (const key of [...IN_TAIL, 'merged']) damage([r1], key)
  const write = { group: 'main', write: expect.any(Number) }
  const plan = await recover('--dry-run')
  const lost = [...itemsOf('copied', 'merged', 'ordered', 'returned'), write, write, write]
  expect(plan).toMatchObject({ code: 8, lossless: false, lost })
  expect(await recover('--yes')).toMatchObject({ code: 4, err: expect.stringMatching(/"copied".*--allow-data-loss/s) })
  const exported = await coppice('recover', '--export', join(dir, 'export'), '--data', r1.dataDir)
  expect(exported).toMatchObject({ code: 8, groups: [{ changes: { deleted: 1, lost } }] })
  expect(await recover('--yes', '--allow-data-loss')).toMatchObject({ code: 8, lost: plan.lost })

  await Promise.all([config.start(), r1.start()])
  db = await cluster.connect()
  const others: Record<string, string> = {}
  for await (const { key, value } of db.kv.range({ prefix: '' })) if (!filler.current.has(key)) others[key] = value
  expect(others).toEqual({
    ...{ first: valueOf('first'), second: valueOf('second'), compared: 'swapped', replaced: 'new' },
    ...{ 'beside a read': 'yes', 'beside a copy': 'yes', last: 'yes' },
  })
  await filler.check(db)
})

test('a recovery without any value file keeps the small values', async () => {
  const config = cluster.configServers[0]!
  await Promise.all([config.kill(), r1.kill()])
  rmSync(join(r1.dataDir, 'values'), { recursive: true })
  const { code, lost } = await coppice('recover', config.dataDir, r1.dataDir, '--yes', '--allow-data-loss')
  expect(code).toBe(8)
  await Promise.all([config.start(), r1.start()])
  db = await cluster.connect()
  expect(await db.kv.get('last')).toBe('yes')
  expect(await db.kv.count({ prefix: '' })).toBe(filler.current.size + 7 - lost.length)
})

test('without damage, a restore writes the key history to the journal', async () => {
  filler.history.length = 0
  await filler.write(db, upTo(20))
  await age(r1)
  // The restored cluster has a new id, so its backup would not replace the file.
  rmSync(file)
  expect(await coppice('backup', file)).toMatchObject({ code: 0 })
  await cluster.beginAnew(r1, async () => {
    expect(await coppice('restore', file, r1.dataDir)).toMatchObject({ code: 0 })
    expect(readdirSync(join(r1.dataDir, 'journal'))).not.toEqual([])
  })
  await filler.checkHistory(await cluster.connect())
})
