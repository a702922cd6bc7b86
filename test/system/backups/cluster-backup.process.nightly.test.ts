// One backup file for all groups, and the restore of single groups from it.
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync, existsSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect } from '@coppice/vkv'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { until } from '../../kit/index.mjs'

const dir = mkdtempSync(join(tmpdir(), 'coppice-cluster-backup-'))
const file = (name: string): string => join(dir, name)
const [old, restored] = [Host.dev(), Host.dev()]
const SMALL = ['--config-servers', '1', '--replicas', '2', '--spares', '0']
const built = (path: string): string => JSON.stringify(fileURLToPath(new URL(`../../../${path}`, import.meta.url)))

/** A counter. `relay` asks the group `bank` to add. */
const source = (version: number): string => `
  import { command, defineMachine, query } from ${built('packages/machine/src/index.ts')}
  import { z } from ${built('node_modules/zod/index.js')}
  export const counter = defineMachine({
    name: 'counter',
    version: ${version},
    initial: () => ({ sum: 0, answers: 0 }),
    ${version === 1 ? '' : 'upgrade: { 2: (state) => void (state.sum += 1000) },'}
    commands: {
      add: command(z.number(), (state, n) => void (state.sum += n)),
      relay: command(z.number(), (state, n, context) => void context.call('bank', 'add', n, { then: 'answered' })),
      answered: command(z.any(), (state) => void state.answers++),
    },
    queries: { read: query(z.null(), (state) => ({ ...state })) },
  })`

async function json(dev: Host, ...args: string[]) {
  const ran = await dev.coppice([...args, '-o', 'json'])
  expect(ran, ran.err).toMatchObject({ code: 0 })
  return JSON.parse(ran.out)
}

async function call(dev: Host, group: string, name: string, input: number | null = null) {
  const { counter } = await import(/* @vite-ignore */ file('client.mjs'))
  const db = await connect([dev.clusterJson.configServers[0]!.address], { group, timeout: '60s' })
  const calls = db.machine(counter) as Record<string, (input: unknown) => Promise<{ sum: number; answers: number }>>
  return calls[name]!(input).finally(() => db.close())
}

/** A replica loads its additional groups in the background. Without `only`, waits for all groups. */
function untilServing(dev: Host, only?: string): Promise<unknown> {
  return until(`a primary in ${only ?? 'every group'}`, async () => {
    const listed: { group: string; hasPrimary: number }[] = await json(dev, 'group', 'ls')
    const groups = listed.filter(({ group }) => only === undefined || group === only)
    return groups.length > 0 && groups.every(({ hasPrimary }) => hasPrimary === 1)
  })
}

beforeAll(async () => {
  for (const name of ['counter.mjs', 'client.mjs']) writeFileSync(file(name), source(1))
  await old.start(SMALL, { env: { COPPICE_MACHINES: dir } })
  await json(old, 'kv', 'put', 'first', '1')
  await json(old, 'group', 'create', 'orders', '--members', '1')
  await json(old, '--group', 'orders', 'kv', 'put', 'a', '1')
  await json(old, 'group', 'create', 'shop', '--machine', 'counter.mjs')
  // The group `bank` waits for a third replica, so the call to it is still pending when the backup is taken.
  const bank = JSON.stringify({ group: 'bank', machine: 'counter.mjs', wanted: 3 })
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: bank }
  for (const { address } of old.clusterJson.replicas) await fetch(`http://${address}/groups/host`, post)
  await until('the register of bank', async () => (await json(old, 'group', 'ls')).length === 4)
  await call(old, 'shop', 'relay', 5)
  await json(old, 'backup', file('all.backup'))
}, 300_000)
afterAll(async () => {
  await Promise.all([old.remove(), restored.remove()])
  rmSync(dir, { recursive: true, force: true })
})

test('a backup holds all groups, or names those that it leaves out', async () => {
  expect(await json(old, 'backup', 'verify', file('all.backup'))).toMatchObject({ groups: ['main', 'orders', 'shop'] })
  expect(readFileSync(file('all.backup')).toString('latin1', 0, 17)).toBe('coppice backup 3\n')
  const one = await json(old, '--group', 'orders', 'backup', file('orders.backup'))
  expect(one).toMatchObject({
    group: 'orders',
    groups: ['orders'],
    omitted: ['bank', 'main', 'shop'].map((group) => ({ group })),
  })
})

test('group create --restore restores one group under a new name', async () => {
  const create = (name: string, ...more: string[]) => old.coppice(['group', 'create', name, '--restore', ...more])
  expect(await create('copy', file('all.backup'))).toMatchObject({ code: 3, err: expect.stringContaining('--source') })
  expect(await create('orders', file('all.backup'))).toMatchObject({ code: 4 })
  writeFileSync(file('cut.backup'), readFileSync(file('orders.backup')).subarray(0, -9))
  expect(await create('copy', file('cut.backup'))).toMatchObject({ code: 4, err: expect.stringContaining('cut off') })

  const copy = await json(old, 'group', 'create', 'copy', '--restore', file('all.backup'), '--source', 'orders')
  expect(copy.members).toHaveLength(1)
  expect((await old.coppice(['--group', 'copy', 'kv', 'get', 'a'])).out.trim()).toBe('1')
  expect((await json(old, '--group', 'copy', 'kv', 'put', 'a', '2')).version).toBeGreaterThan(2 ** 44)
  expect((await old.coppice(['--group', 'orders', 'kv', 'get', 'a'])).out.trim()).toBe('1')
})

test('group create --restore reads the backup format 1 of earlier releases', async () => {
  // A replica that is a spare of this group has no state to offer.
  const response = await until('a member of the group', async () => {
    for (const { address } of old.clusterJson.replicas) {
      const answer = await fetch(`http://${address}/backup?group=orders`)
      if (answer.ok) return answer
    }
    return undefined
  })
  const bytes = Buffer.from(await response.arrayBuffer())
  expect(bytes.toString('latin1', 0, 17)).toBe('coppice backup 1\n')
  const ran = await old.coppice(['group', 'create', 'earlier', '--restore', '-', '--members', '2'], { stdin: bytes })
  expect(ran).toMatchObject({ code: 0 })
  expect((await old.coppice(['--group', 'earlier', 'kv', 'get', 'a'])).out.trim()).toBe('1')
})

test('a backup goes on without a group that is removed meanwhile', async () => {
  await json(old, 'group', 'create', 'doomed')
  // The groups have different members, so each request goes to the primary of its group.
  const primaries = new Map<string, string>()
  const proxy = createServer(async (incoming, response) => {
    const { url, headers } = incoming
    const group = new URL(url!, 'http://proxy').searchParams.get('group') ?? 'main'
    if (!primaries.has(group)) {
      const { processes } = await json(old, '--group', group, 'status')
      primaries.set(group, processes.find(({ role }: { role: string }) => role === 'primary').address)
    }
    if (/^\/backup\?.*doomed/.test(url!)) await json(old, 'group', 'rm', 'doomed', '--yes')
    request(`http://${primaries.get(group)}${url}`, { headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    ).end()
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => proxy.close().closeAllConnections())
  const from = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const ran = await old.coppice(['backup', file('rest.backup'), '--from', from])
  expect(ran, ran.err).toMatchObject({ code: 0, err: expect.stringContaining('removed meanwhile') })
  const { groups } = await json(old, 'backup', 'verify', file('rest.backup'))
  expect([groups.includes('shop'), groups.includes('doomed')]).toEqual([true, false])
})

test('dev --restore restores every group although the restored replica stalls before it registers', async () => {
  const stall = `
    const send = process.send?.bind(process)
    if (process.argv.includes('r1'))
      process.send = (message, ...rest) => {
        const sent = send(message, ...rest)
        if ('ready' in message) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5_000)
        return sent
      }`
  writeFileSync(file('stall.cjs'), stall)
  const stalled = Host.dev()
  onTestFinished(() => stalled.remove())
  await stalled.start(['--config-servers', '1', '--replicas', '1', '--spares', '1', '--restore', file('all.backup')], {
    env: {
      COPPICE_MACHINES: dir,
      NODE_OPTIONS: `--require ${JSON.stringify(file('stall.cjs'))}`,
    },
  })
  expect(await stalled.succeed('kv', 'get', 'first')).toBe('1')
  await untilServing(stalled, 'shop')
})

test('a call that was pending in the backup is sent again after a restore, and later calls run once', async () => {
  await json(old, '--group', 'bank', 'reconfigure', '--to', 'r1,r2')
  await until('the answer', async () => (await call(old, 'shop', 'read')).answers === 1, 120_000)
  await json(old, 'group', 'create', 'shop-2', '--restore', file('all.backup'), '--source', 'shop')
  await call(old, 'shop-2', 'relay', 100)
  await until('both answers', async () => (await call(old, 'shop-2', 'read')).answers === 2)
  expect((await call(old, 'bank', 'read')).sum).toBe(5 + 5 + 100)
})

test(
  'a log of two machine versions is restored with only the newest source, or with no source',
  { timeout: 400_000 },
  async () => {
    await old.stop()
    writeFileSync(file('counter.mjs'), source(2))
    await old.start([], { env: { COPPICE_MACHINES: dir } })
    await until('the upgrade', async () => (await call(old, 'bank', 'read')).sum === 1_110)
    await untilServing(old)
    await json(old, 'backup', file('upgraded.backup'))
    await json(old, 'group', 'create', 'bank-2', '--restore', file('upgraded.backup'), '--source', 'bank')
    expect((await call(old, 'bank-2', 'read')).sum).toBe(1_110)
    await old.stop()

    const whole = readFileSync(file('upgraded.backup'))
    writeFileSync(file('cut.backup'), whole.subarray(0, -9))
    expect(await restored.coppice(['restore', file('cut.backup')])).toMatchObject({ code: 4 })
    expect(existsSync(join(restored.dataDir, 'r1', 'replica.lmdb'))).toBe(false)

    await json(restored, 'backup', 'extract', file('upgraded.backup'), file('archives'))
    await restored.start([...SMALL, '--restore', file('upgraded.backup')], {
      env: { COPPICE_MACHINES: file('archives') },
    })
    expect((await until('the restored group', () => call(restored, 'bank', 'read'))).sum).toBe(1_110)
    await untilServing(restored, 'orders')
    expect((await restored.coppice(['--group', 'orders', 'kv', 'get', 'a'])).out.trim()).toBe('1')
  },
)
