// Quotas on real servers, compared with a model that keeps every key in a map. A generated history of calls and commands
// runs before each change of the cluster, and the usage at every member must then agree with the model.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Host } from '../../kit/host.ts'
import { firstNewSeed, until } from '../../kit/index.mjs'
import { seeded } from '../../kit/random.mjs'

const LIMITS = { '': 2 ** 30, 'a/': 2 ** 30, 'a/b/': 3_000, 'c/': 3_000 }
const FOLDERS = ['a/', 'a/b/', 'c/', 'd/']
const STEP_MS = 120_000

const dir = mkdtempSync(join(tmpdir(), 'coppice-quotas-'))
const random = seeded(firstNewSeed())
const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!
const anyKey = (): string => `${pick(FOLDERS)}${pick([1, 2, 3, 4, 5])}`
const anyValue = (): string => 'v'.repeat(pick([0, 30, 600, 2_000]))

let dev = Host.dev()
let db: Db
let model = new Map<string, string>()
let refusals = 0

const command = (...args: string[]): Promise<string> => dev.succeed('--timeout', '60s', ...args)
const usageOf = (prefix: string): number =>
  [...model].reduce((sum, [key, value]) => sum + (key.startsWith(prefix) ? key.length + value.length + 100 : 0), 0)
const bytesOf = (key: string, value = model.get(key)): number =>
  value === undefined ? 0 : key.length + value.length + 100

/** Whether a quota refuses a request that puts one key, and may delete another. */
function isRefused(key: string, value: string, deleted = key): boolean {
  return Object.entries(LIMITS).some(([prefix, limit]) => {
    if (!key.startsWith(prefix) || usageOf(prefix) < limit) return false
    const freed = bytesOf(key) + (deleted !== key && deleted.startsWith(prefix) ? bytesOf(deleted) : 0)
    return freed === 0 || (usageOf(prefix) >= limit + limit / 10 && bytesOf(key, value) >= freed)
  })
}

/** Expects that a write of one key is refused exactly if the model says so. Returns whether it was applied. */
async function put(
  key: string,
  value: string,
  write: () => Promise<unknown>,
  refusal = /NO_SPACE/,
  deleted?: string,
): Promise<boolean> {
  const error = await write().then(
    () => undefined,
    ({ code, message }) => `${code} ${message}`,
  )
  expect(error, key).toEqual(isRefused(key, value, deleted) ? expect.stringMatching(refusal) : undefined)
  if (error === undefined) model.set(key, value)
  else refusals++
  return error === undefined
}

async function etcd(path: string, body: object): Promise<Record<string, unknown>> {
  const { address } = db.clerk.configuration!.servers.find(({ id }) => id === db.clerk.configuration!.members[0])!
  const response = await fetch(`http://${address}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })
  const answer = (await response.json()) as Record<string, unknown>
  if (!response.ok) throw answer
  return answer
}

const STEPS: readonly ((key: string, value: string) => Promise<unknown>)[] = [
  (key, value) => put(key, value, () => db.kv.put(key, value)),
  (key, value) => put(key, value, () => db.kv.put(key, value, { idempotencyKey: `${random()}` })),
  async (key) => (await db.kv.delete(key), model.delete(key)),
  async (key, value) => {
    const other = `${pick(FOLDERS)}${6}`
    const txn = () => db.kv.txn().put(key, value).delete(other).commit()
    if (await put(key, value, txn, undefined, other)) model.delete(other)
  },
  async (key, value) => {
    if (await put(key, value, () => db.kv.put(key, value, { ttl: 20 })))
      await until('the expiry', async () => (await db.kv.get(key)) === undefined && model.delete(key))
  },
  async (key, value) => {
    const session = await db.session()
    if (await put(key, value, () => db.kv.put(key, value, { session }))) model.delete(key)
    await session.close()
  },
  async (key, value) => {
    const write = () => etcd('kv/put', { key: btoa(key), value: btoa(value) })
    await put(key, value, write, /^8 etcdserver: mvcc: database space exceeded/)
    expect((await etcd('maintenance/alarm', {}))['alarms']).toBeUndefined()
  },
  async (key) => (await etcd('kv/deleterange', { key: btoa(key) }), model.delete(key)),
]

/** The commands write many keys in no fixed order, so they use a folder whose quotas have space. */
async function importAndUndo(): Promise<void> {
  const { version } = await db.kv.put('d/mark', '')
  const before = new Map(model.set('d/mark', ''))
  const files = mkdtempSync(join(dir, 'files-'))
  for (const name of ['1', '2', '7']) {
    model.set(`a/${name}`, anyValue())
    writeFileSync(join(files, name), model.get(`a/${name}`)!)
  }
  await command('kv', 'import', files, '--prefix', 'a/')
  await expectAgreement()
  await command('kv', 'undo', '--prefix', 'a/', '--to', `${version}`, '--yes')
  model = before
}

async function merge(): Promise<void> {
  const file = join(dir, 'mine')
  writeFileSync(file, `${anyValue()}\n`)
  await command('kv', 'merge', `a/notes-${Math.floor(random() * 1e6)}`, '--type', 'text', '--mine', file)
  for await (const { key, value } of db.kv.range({ prefix: 'a/notes-' })) model.set(key, value)
}

async function expectAgreement(): Promise<void> {
  const expected = Object.entries(LIMITS).map(([prefix, limit]) => ({ prefix, limit, used: usageOf(prefix) }))
  expect(await db.quotas.list()).toEqual(expected)
  const { members, servers } = db.clerk.configuration!
  for (const { id, address } of servers.filter((server) => members.includes(server.id))) {
    const agrees = async (): Promise<true> => {
      const metrics = await (await fetch(`http://${address}/metrics`)).text()
      const ratios = [...metrics.matchAll(/^coppice_quota_used_ratio\{.*\} (.*)$/gm)].map(([, ratio]) => Number(ratio))
      expect(ratios).toEqual(expected.map(({ used, limit }) => used / limit))
      return true
    }
    await until(`the usage at ${id}`, agrees, 20_000)
  }
}

async function untilMembers(isWanted: (members: string[]) => boolean): Promise<void> {
  const holds = async () => isWanted(JSON.parse((await dev.coppice(['status', '-o', 'json'])).out).members)
  await until('the members', holds, STEP_MS)
}

async function start(...args: string[]): Promise<void> {
  await dev.start(['--config-servers', '1', '--restart-after', '5s', ...args], { timeoutMs: STEP_MS })
  db = await connect(dev.url, { timeout: '60s' })
}

beforeAll(async () => {
  await start()
  for (const [prefix, limit] of Object.entries(LIMITS)) await db.quotas.set(prefix, limit)
}, STEP_MS)

afterAll(async () => {
  await db.close()
  await dev.remove()
  rmSync(dir, { recursive: true })
})

const CHANGES: Record<string, () => Promise<unknown>> = {
  'an import, an undo and a merge': async () => (await importAndUndo(), merge()),
  async 'a restart'() {
    await db.close()
    await dev.stop('SIGINT')
    await start()
  },
  'a new member': () => command('reconfigure', '--to', 'r4,r2,r3'),
  async 'a failover'() {
    await command('chaos', 'kill', 'r4')
    await untilMembers((members) => members[0] !== 'r4' && members.length === 3)
  },
  async 'a standby has stepped in'() {
    await command('reconfigure', '--to', 'r2,r3', '--standby', 'r1')
    await db.kv.put('d/mark', '')
    // If r2 returned, it would take its place back.
    await command('chaos', 'kill', 'r2', '--no-restart')
    await untilMembers((members) => members.includes('r1'))
    await command('handover', 'r1')
  },
  async 'a restore'() {
    const file = join(dir, 'backup')
    // A restore must not refuse the keys above a quota.
    await db.quotas.set('a/', (LIMITS['a/'] = 1))
    await command('backup', file)
    await db.close()
    await dev.remove()
    dev = Host.dev()
    await start('--restore', file)
  },
}

test.each(Object.entries(CHANGES))('the model agrees after %s', { timeout: 3 * STEP_MS }, async (_, change) => {
  await change()
  await expectAgreement()
  for (let i = 0; i < 60; i++) await pick(STEPS)(anyKey(), anyValue())
  await expectAgreement()
})

test('the histories have reached the quotas', () => {
  expect(refusals).toBeGreaterThan(10)
})
