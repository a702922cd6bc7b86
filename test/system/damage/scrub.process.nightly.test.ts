// Damage to real files is found and repaired before a client needs the data. The tests run in order, and share a cluster.
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync, truncateSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import type { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'
import { countOf, makeMembers, upTo, ValueModel } from '../support/large-values.ts'

const model = new ValueModel(20_000)
const SMALL = 'a small value that only the log, the journal and the snapshot hold'

let cluster: Cluster
let db: Db
let r1: Host
let r2: Host
let r3: Host

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3, replicaFlags: ['--value-cache', '0'] })
  ;[r1, r2, r3] = cluster.replicas as [Host, Host, Host]
  db = await cluster.connect()
  await db.kv.put('small', SMALL)
  // Only the history keeps the values of the first 50 writes.
  await model.write(db, upTo(50))
  await model.write(db, upTo(100))
})
afterAll(() => cluster?.stop())

const coppice = (...args: string[]) => runCommand([...args, '--config', cluster.addresses.join()])

const filesIn = ({ dataDir }: Host, dir: string) =>
  readdirSync(join(dataDir, dir)).map((name) => join(dataDir, dir, name))

/** Flips a bit wherever a file has this text. */
function flip(paths: readonly string[], text: string, maxCount = Infinity): void {
  let count = 0
  for (const path of paths) {
    const [bytes, fd] = [readFileSync(path), openSync(path, 'r+')]
    for (let at = bytes.indexOf(text); at >= 0 && count < maxCount; at = bytes.indexOf(text, at + text.length), count++)
      writeSync(fd, Buffer.of(bytes[at + 3]! ^ 1), 0, 1, at + 3)
    closeSync(fd)
  }
  expect(count).toBeGreaterThan(0)
}

const flipValue = (server: Host, write: number) => flip(filesIn(server, 'values'), model.valueOf(write))

async function metric({ address }: Host, name: string, label = ''): Promise<number> {
  const lines = (await (await fetch(`http://${address}/metrics`)).text()).split('\n')
  return Number(
    lines
      .find((line) => line.startsWith(`coppice_${name}`) && line.includes(label))
      ?.split(' ')
      .at(-1),
  )
}

/** Returns the members that have found damage. */
async function verify(): Promise<string[]> {
  await cluster.whole()
  const { code, out, err } = await coppice('verify', '-o', 'json')
  expect(code, out + err).toBe(0)
  const { stores } = JSON.parse(out) as { stores: { id: string; damaged: number }[] }
  return stores.flatMap(({ id, damaged }) => (damaged > 0 ? [id] : [])).sort()
}

async function restart(servers: readonly Host[], meanwhile?: () => void): Promise<void> {
  await Promise.all(servers.map((server) => server.kill()))
  meanwhile?.()
  for (const server of servers) server.events.length = 0
  await Promise.all(servers.map((server) => server.start()))
  await cluster.whole()
}

test('verify repairs the state and the history, although each member lacks other values of the same block', async () => {
  for (const [i, server] of [r1, r2, r3].entries()) for (const write of [30 + i, 120 + i]) flipValue(server, write)
  expect(await verify()).not.toEqual([])
  expect(await verify()).toEqual([])
  for (const server of [r1, r2, r3]) {
    expect(await metric(server, 'repairs_total', '"value"')).toBe(1)
    expect(await metric(server, 'repairs_total', '"history"')).toBeGreaterThanOrEqual(3)
    expect(countOf(server, 'historyLost')).toBe(0)
  }
  expect(await metric(r1, 'scrub_last_completed_timestamp_seconds')).toBeGreaterThan(0)
  expect(await metric(r1, 'value_files_bytes')).toBeGreaterThan(100 * model.bytes)
})

test('members start again after verify has repaired their logs, snapshots and metadata', async () => {
  flip(filesIn(r1, 'log'), model.valueOf(140))
  flip([join(r2.dataDir, 'replica.lmdb')], SMALL)
  flip(filesIn(r2, 'journal'), SMALL)
  flip([join(r3.dataDir, 'replica.lmdb')], 'coppice-replica')
  flip(filesIn(r3, 'log'), 'COPLOG2')
  expect(await verify()).toEqual(['r1', 'r2', 'r3'])
  expect(await verify()).toEqual([])
  await restart([r1, r2, r3])
  await model.write(db, [0, 1])
  await model.check(db)
  expect(await metric(r1, 'scrub_last_completed_timestamp_seconds')).toBeGreaterThan(0)
})

test('value files that are deleted on all running members are written again', async () => {
  const paths = [r1, r2, r3].flatMap((server) => filesIn(server, 'values'))
  for (const { dataDir } of [r1, r2, r3]) rmSync(join(dataDir, 'values'), { recursive: true })
  await until('the files', () => paths.every((path) => existsSync(path)))
  await restart([r1, r2, r3])
  expect(await verify()).toEqual([])
})

test('truncated files are noticed and repaired without a read', async () => {
  truncateSync(filesIn(r1, 'values')[0]!, 1_000)
  truncateSync(filesIn(r2, 'journal')[0]!, 1_000)
  const logs = [r2, r3].flatMap((server) => filesIn(server, 'log'))
  for (const path of logs.filter((each) => readFileSync(each).includes('COPLOG2'))) truncateSync(path, 5_000)
  await until('the values', () => countOf(r1, 'valuesRepaired') > 0)
  await until('the history', () => countOf(r2, 'historyCopied') > 0)
  await until('the log', () => [r2, r3].every((server) => countOf(server, 'logCut') > 0))
  await verify()
  expect(await verify()).toEqual([])
})

test('members start without their value files, and repair them without a read', async () => {
  await restart([r1, r2, r3], () => {
    rmSync(join(r1.dataDir, 'values'), { recursive: true })
    for (const path of filesIn(r2, 'values')) truncateSync(path, 1_000)
  })
  await until('the repairs', () => [r1, r2].every((server) => countOf(server, 'valuesRepaired') > 0))
  await verify()
  expect(await verify()).toEqual([])
  await model.check(db)
  await model.checkHistory(db)
})

test('a lost value of the history ends its own watch, and other keys of its block keep their history', async () => {
  const { version } = await db.kv.put('past/kept', model.valueOf(9_001))
  const lost = await db.kv.put('past/lost', model.valueOf(9_002))
  await db.kv.put('past/kept', 'new')
  await model.write(db, upTo(30))
  // These repairs cause snapshots, so that no replay of the log brings the value back.
  for (const [i, server] of [r1, r2, r3].entries()) flipValue(server, model.current.get(model.keyOf(20 + i))!)
  await verify()
  await restart([r1, r2, r3], () => [r1, r2, r3].forEach((server) => flipValue(server, 9_002)))
  await db.kv.put('past/lost', 'new')
  await verify()
  await expect(db.kv.get('past/lost', { at: lost.version })).rejects.toThrow(/"past\/lost" is damaged/)
  const firstChange = async (prefix: string) => {
    for await (const event of db.kv.watch(prefix, { from: version })) return event
    return undefined
  }
  await expect(firstChange('past/lost')).rejects.toMatchObject({ code: 'COMPACTED' })
  expect(await firstChange('past/kept')).toMatchObject({ value: model.valueOf(9_001) })
  expect(await db.kv.get('past/kept', { at: version })).toBe(model.valueOf(9_001))
  await model.checkHistory(db)
})

test('a value that is lost everywhere is named, reaches a wiped member as lost, and is cured by a delete', async () => {
  // No repair has put a further copy of this value into the journal.
  const key = model.keyOf(0)
  await restart([r1, r2, r3], () => [r1, r2, r3].forEach((server) => flipValue(server, model.current.get(key)!)))
  expect(await coppice('verify')).toMatchObject({ code: 4, err: expect.stringContaining(`"${key}"`) })
  expect((await coppice('doctor')).out).toContain(`"${key}"`)
  await r3.kill()
  await makeMembers(cluster, 'r1', 'r2')
  rmSync(r3.dataDir, { recursive: true })
  await r3.start()
  await makeMembers(cluster, 'r3', 'r1', 'r2')
  await restart([r2])
  for (const server of [r2, r3]) await until('the loss', async () => (await metric(server, 'lost_values')) === 1)
  expect(JSON.parse((await coppice('verify', '-o', 'json')).out)).toMatchObject({ equal: true })
  await db.kv.delete(key)
  model.current.delete(key)
  await verify()
  expect((await coppice('doctor')).out).not.toContain('damaged')
  await model.check(db)
})

test('after a lost value is cured, verify and backups do not report it, even after a restart', async () => {
  expect(await coppice('kv', 'purge-history', '--yes')).toMatchObject({ code: 0, err: '' })
  await db.kv.put('cured', model.valueOf(9_003))
  await model.write(db, upTo(30))
  // These repairs cause snapshots, so that no replay of the log brings the value back.
  for (const [i, server] of [r1, r2, r3].entries()) flipValue(server, model.current.get(model.keyOf(20 + i))!)
  await verify()
  await restart([r1, r2, r3], () => [r1, r2, r3].forEach((server) => flipValue(server, 9_003)))
  expect(await coppice('verify')).toMatchObject({ code: 4 })
  await db.kv.put('cured', 'new')
  await model.write(db, upTo(30))
  for (let round = 0; round < 2; round++) {
    const verdict = expect.stringMatching(
      /All 3 members have the same state\. The files of r\d, r\d, r\d are intact\.\s*$/,
    )
    expect(await coppice('verify')).toMatchObject({ code: 0, out: verdict, err: '' })
    expect(await coppice('backup', join(r1.dataDir, '..', 'cured.backup'))).toMatchObject({ code: 0, err: '' })
    if (round === 0) await restart([r1, r2, r3])
  }
})
