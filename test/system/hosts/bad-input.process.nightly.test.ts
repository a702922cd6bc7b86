// Bad input to real processes: each kind gets a message that names what is wrong and the right exit
// code, and a client that works meanwhile never notices.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MAX_FRAME_BYTES, PROTOCOL_VERSION } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { jsonOf, RawClient } from '../../runtime/support/wire-kit.ts'
import { Cluster } from '../../kit/cluster.ts'
import { type Ran, runCommand } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { flip } from '../support/flip.ts'
import { Load } from '../support/load.ts'

const KIND = ['config', 'replica'] as const
let cluster: Cluster
let db: Db
let bystander: Load
let pids: readonly number[]
let otherCluster: Cluster | undefined

beforeAll(async () => {
  cluster = await Cluster.start({ replicas: 4 })
  db = await cluster.connect()
  bystander = new Load(await cluster.connect(), 'bystander', 3, [await cluster.connect()])
  pids = cluster.processes.map(({ pid }) => pid)
})
afterAll(async () => {
  await Promise.all([cluster?.stop(), otherCluster?.stop()])
})
beforeEach(async () => {
  // Whatever the test before did: the load goes on, on the same processes.
  await bystander.moreWrites(20)
  expect(bystander.failures).toEqual([])
  expect(cluster.processes.map(({ pid }) => pid)).toEqual(pids)
})

async function target(kind: (typeof KIND)[number]): Promise<Host> {
  return kind === 'config' ? cluster.leader() : cluster.primary()
}

function coppice(...args: string[]): Promise<Ran> {
  return runCommand([...args, '--config', cluster.addresses.join(','), '--timeout', '60s'])
}

/** The hello was exchanged. */
async function connected(kind: (typeof KIND)[number]): Promise<RawClient> {
  const raw = new RawClient((await target(kind)).address)
  await raw.hello()
  await raw.frames.next()
  return raw
}

test.each(KIND)('a garbage frame to %s closes the connection with the reason', async (kind) => {
  const raw = await connected(kind)
  raw.ws.send(Buffer.from([0x7e, 1, 2, 3]))
  const { code, reason } = await raw.closed
  expect({ code, reason }).toEqual({ code: 1002, reason: expect.stringContaining('message kind 126') })
})

test.each(KIND)('an oversized frame to %s closes the connection and names the limit', async (kind) => {
  const raw = await connected(kind)
  raw.ws.send(Buffer.alloc(MAX_FRAME_BYTES + 1))
  expect(await raw.closed).toEqual({ code: 1009, reason: `frame above the limit of ${MAX_FRAME_BYTES} bytes` })
})

test.each(KIND)('a text frame to %s closes the connection with the reason', async (kind) => {
  const raw = await connected(kind)
  raw.ws.send('GET / HTTP/1.1')
  expect(await raw.closed).toEqual({ code: 1003, reason: expect.stringContaining('text frame') })
})

test.each(KIND)('a wrong cluster id is refused by %s with the reason', async (kind) => {
  const raw = new RawClient((await target(kind)).address)
  await raw.hello({ clusterId: 'somebody-elses' })
  const refusal = jsonOf(await raw.frames.next())
  expect(refusal).toMatchObject({ code: 'WRONG_CLUSTER', reason: expect.stringContaining('somebody-elses') })
  expect((await raw.closed).code).toBe(1008)
})

test.each(KIND)('a wrong protocol version is refused by %s with the reason', async (kind) => {
  const raw = new RawClient((await target(kind)).address)
  await raw.hello({ version: PROTOCOL_VERSION + 7 })
  const reason = `protocol version mismatch: one end uses version ${PROTOCOL_VERSION + 7}, the other version ${PROTOCOL_VERSION}`
  expect(jsonOf(await raw.frames.next())).toEqual({ code: 'PROTOCOL_VERSION', reason })
  expect((await raw.closed).code).toBe(1008)
})

test('an unknown operation is refused by name', async () => {
  const error = await db.clerk.submit(Uint8Array.of(250, 1, 2, 3)).catch((caught: unknown) => caught)
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
  expect((error as Error).message).toContain('250')
  const query = await db.clerk.read(Uint8Array.of(250)).catch((caught: unknown) => caught)
  expect(query).toMatchObject({ code: 'INVALID_ARGUMENT' })
})

test('a key above the limit is a usage error', async () => {
  const ran = await coppice('kv', 'put', 'k'.repeat(1_025), 'value')
  expect(ran).toMatchObject({ code: 2, out: '' })
  expect(ran.err).toMatch(/has 1025 bytes, above the limit of 1024/)
  await expect(db.kv.put('k'.repeat(1_024), 'fits')).resolves.toMatchObject({ value: 'fits' })
})

test('a value of 17 MiB is a usage error before it is sent', async () => {
  const file = join(cluster.dir, 'large')
  writeFileSync(file, Buffer.alloc(17 * 1024 * 1024))
  const ran = await coppice('kv', 'put', 'large', '--file', file)
  expect(ran).toMatchObject({ code: 2, out: '' })
  expect(ran.err).toMatch(/17825792 bytes.*more than a value can have: 16.0 MiB/)
  expect((await coppice('kv', 'get', 'large')).code).toBe(3)
  writeFileSync(file, Buffer.alloc(16 * 1024 * 1024, 7))
  expect(await coppice('kv', 'put', 'large', '--file', file)).toMatchObject({ code: 0, err: '' })
  const stored = await db.kv.bytes.get('large')
  expect(stored?.length).toBe(16 * 1024 * 1024)
  await db.kv.delete('large')
})

test('reconfigure names an unknown server as not found', async () => {
  const ran = await coppice('reconfigure', '--to', 'r1,nobody,r2')
  expect(ran).toMatchObject({ code: 3, out: '' })
  expect(ran.err).toContain('nobody')
  // Past the command's own look: the config service says so too.
  const { epoch } = (await cluster.view()).state
  const result = await cluster.admin.reconfigure(['r1', 'nobody', 'r2'], 'to-nobody')
  expect(result).toMatchObject({ ok: false, message: expect.stringContaining('nobody') })
  // A failover may start an epoch at any time, but the request has started none.
  const after = (await cluster.view()).state
  expect(result.epoch).toBeGreaterThanOrEqual(epoch)
  expect(result.epoch).toBeLessThanOrEqual(after.epoch)
  expect(after.history.filter(({ cause }) => cause === 'operator')).toEqual([])
})

test('reconfigure names a duplicate server in a usage error', async () => {
  const ran = await coppice('reconfigure', '--to', 'r1,r2,r1')
  expect(ran).toMatchObject({ code: 2, out: '' })
  expect(ran.err).toContain('r1 is named twice')
  const result = await cluster.admin.reconfigure(['r1', 'r2', 'r1'], 'to-twice')
  expect(result).toMatchObject({ ok: false, message: expect.stringContaining('r1') })
})

test('a misspelled field in the config file is named in a usage error', async () => {
  const cwd = join(cluster.dir, 'misspelt')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'coppice.json'), JSON.stringify({ tiemout: '5s' }))
  const ran = await runCommand(['status', '--config', cluster.addresses.join(',')], { cwd })
  expect(ran).toMatchObject({ code: 2, out: '' })
  expect(ran.err).toMatch(/coppice\.json.*"tiemout".*did you mean "timeout"/)
})

/** A server that is expected not to start: its exit code and messages. */
async function refusedStart(id: string, listen: string, dataDir: string, flags = configOf(cluster)) {
  const server = Host.server(cluster.dir, id, listen, flags, { dataDir })
  try {
    const { code, messages } = await server.runToEnd()
    return { code, messages }
  } finally {
    await server.kill()
  }
}

const configOf = ({ configServers }: Cluster) => [
  '--config',
  configServers.map(({ id, address }) => `${id}=${address}`).join(),
]

test('a port that is in use is named', async () => {
  const { address } = cluster.replicas[0]!
  const { code, messages } = await refusedStart('r9', address, join(cluster.dir, 'r9'))
  const [host, port] = address.split(':')
  expect({ code, messages }).toEqual({ code: 1, messages: expect.stringContaining(`port ${port} of ${host} is taken`) })
})

test('a data directory that is in use is named with its holder', async () => {
  const { dataDir, id, pid } = cluster.replicas[0]!
  const { code, messages } = await refusedStart(id, await freeAddress(), dataDir)
  expect({ code, messages }).toEqual({ code: 1, messages: expect.stringContaining(dataDir) })
  expect(messages).toContain(`pid ${pid}`)
})

test('the data directory of another server is refused by name', async () => {
  const { code, messages } = await inDirOf(async (other) =>
    refusedStart('r9', await freeAddress(), other.replicas[0]!.dataDir, configOf(other)),
  )
  expect(code).toBe(1)
  expect(messages).toContain('r9')
})

test('a replica refuses the data directory of another cluster', async () => {
  const { code, messages } = await inDirOf(async (other) =>
    refusedStart('r1', await freeAddress(), other.replicas[0]!.dataDir),
  )
  expect({ code, messages }).toEqual({ code: 1, messages: expect.stringMatching(/data directory .* cluster/) })
})

test('a config server refuses the data directory of another cluster', async () => {
  const { code, messages } = await inDirOf(async (other) => {
    const { dataDir } = other.configServers[0]!
    await other.configServers[0]!.stop()
    const listen = await freeAddress()
    const peers = cluster.configServers.slice(1).map((server) => `${server.id}=${server.address}`)
    const named = [`c1=${listen}`, ...peers].join(',')
    return refusedStart('c1', listen, dataDir, ['--peers', named])
  })
  expect({ code, messages }).toEqual({ code: 1, messages: expect.stringMatching(/data directory .* cluster/) })
})

/** With a second, small cluster whose only replica was stopped in order. The tests share that cluster. */
async function inDirOf<T>(work: (other: Cluster) => Promise<T>): Promise<T> {
  otherCluster ??= await Cluster.start({ configServers: 1, replicas: 1, wanted: 1 })
  await otherCluster.replicas[0]!.stop()
  return work(otherCluster)
}

test('a flipped byte in a log is reported, and the other members continue', async () => {
  const mark = `flip-me-${Math.random()}`
  await cluster.whole()
  await db.kv.put('flipped', mark)
  // Damage in the last write of a log cannot be told from a torn write, and is truncated.
  await db.kv.put('after the flipped one', 'x')
  const backup = (await cluster.members()).at(-1)!
  await backup.kill()
  expect(flip(backup.dataDir, mark)).toBeGreaterThan(0)
  const { code, messages } = await backup.runToEnd()
  expect(code).toBe(1)
  expect(messages).toMatch(/log record \d+ is damaged/)
  expect(messages).toContain(backup.dataDir)
  // It is replaced by the spare, and what it held is still there.
  await until('group without it', async () => !(await cluster.view()).state.members.includes(backup.id))
  await cluster.whole()
  expect(await db.kv.get('flipped')).toBe(mark)
  pids = cluster.processes.map(({ pid }) => pid)
})

test('another client was not affected by the bad input', async () => {
  await bystander.finish()
})

test('check-history rejects an array and names the expected format', async () => {
  const file = join(cluster.dir, 'array.json')
  writeFileSync(file, JSON.stringify([{ process: 0, type: 'invoke', f: 'get', key: 'k' }], null, 2))
  expect(await runCommand(['check-history', file])).toMatchObject({
    code: 2,
    err: expect.stringContaining('one event per line'),
  })
})
