// The way back that docs/operating/upgrade.md describes, with the packages of the previous release. The tests run in
// order, on the same data.
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { counter, openWorkspace } from '@coppice/mergeable'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { COMMAND, runCommand, runNode } from '../../kit/command.mjs'
import { Host } from '../../kit/host.ts'
import { freeAddress, until } from '../../kit/index.mjs'
import { install, PREVIOUS } from '../support/released-packages.ts'
import { shop } from '../../released/0.3.0/shop-2.mjs'

const dir = mkdtempSync(join(tmpdir(), 'coppice-downgrade-'))
const RELEASED = fileURLToPath(new URL('../../released/0.3.0', import.meta.url))
const RULES = fileURLToPath(new URL('../support/budget-rule.mjs', import.meta.url))
const HOLD = ['--hold-version', PREVIOUS]
const commands: Record<string, string> = { current: COMMAND }
let config: string
let replica: string

beforeAll(async () => {
  commands[PREVIOUS] = (await install(join(dir, PREVIOUS), PREVIOUS)).command
  cpSync(join(RELEASED, 'shop-2.mjs'), join(dir, PREVIOUS, 'shop-2.mjs'))
  cpSync(RULES, join(dir, PREVIOUS, 'rules.mjs'))
  ;[config, replica] = [await freeAddress(), await freeAddress()]
})
afterAll(() => rmSync(dir, { recursive: true, force: true }))

/** Runs a cluster of this release on the same data as before, while `work` lasts. */
async function serving(release: string, flags: string[], work: (db: Db) => Promise<void>) {
  const serverOf = (id: string, address: string, role: string[]) =>
    Host.server(dir, id, address, [...role, ...flags], { command: commands[release]! })
  const machines = release === 'current' ? RELEASED : join(dir, release)
  const rules = release === 'current' ? RULES : join(dir, release, 'rules.mjs')
  const servers = [
    serverOf('c1', config, ['--peers', `c1=${config}`, '--wanted', '1']),
    serverOf('r1', replica, ['--config', `c1=${config}`, '--machines', machines, '--mergeables', rules]),
  ]
  try {
    await Promise.all(servers.map((server) => server.start()))
    const db = await connect([config], { timeout: '60s' })
    await db.kv.put('release', release)
    await work(db).finally(() => db.close())
  } finally {
    await Promise.all(servers.map((server) => server.kill()))
  }
}

const etcd = (path: string, body: object) =>
  fetch(`http://${replica}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) })
const status = async () => (await runCommand(['status', '--config', config])).out

type Calls = Record<'order' | 'sell', (...args: unknown[]) => Promise<unknown>>
async function withShop(work: (calls: Calls) => Promise<void>): Promise<void> {
  const db = await connect([config], { group: 'shop', timeout: '60s' })
  await work(db.machine(shop) as unknown as Calls).finally(() => db.close())
}

const order = (calls: Calls) => calls.order({ item: 'rice' }, { idempotencyKey: 'first' })

/** Leaves two jobs that have failed. The quick jobs before them make the worker claim ahead. */
async function runJobs(db: Db): Promise<void> {
  const queue = db.queue<number | string>('jobs', { attempts: 3, backoff: '1h' })
  await Promise.all(Array.from({ length: 20 }, (_, i) => queue.enqueue(i)))
  for (const id of ['fails', 'is postponed']) await queue.enqueue(id, { id })
  const worker = queue.work(
    async (job) => {
      if (job.data === 'is postponed') await job.postpone('1d')
      else if (job.data === 'fails') throw new RangeError('no attempt can succeed')
      else await job.transact(async (t) => t.put(`ran/${job.data}`, String(await t.count({ prefix: 'ran/' }))))
    },
    { onError: () => undefined },
  )
  await worker.idle()
  await worker.close()
  const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining('vkv/14') }
  await expect(queue.limit({ running: 1 })).rejects.toMatchObject(refusal)
  await expect(queue.clear({ state: 'delayed' })).rejects.toMatchObject(refusal)
  await expect(queue.enqueue(0, { id: 'fails', ifAbsent: true })).rejects.toMatchObject(refusal)
}

/** Adds to a counter through a working copy, and returns the sum. */
async function spend(db: Db, amount: number): Promise<unknown> {
  await using workspace = await openWorkspace(db, { dir: join(dir, 'workspace') })
  const spent = await workspace.open('spent', counter(), { accept: 'budget' })
  spent.edit((sum) => sum.add(amount))
  return (await spent.sync()).merged
}

test('a hold admits what the previous release can do, and that release opens the result', async () => {
  await serving(PREVIOUS, [], async (db) => {
    await db.kv.put('first', 'before the upgrade')
    const create = ['group', 'create', 'shop', '--machine', 'shop-2.mjs', '--members', '1', '--timeout', '60s']
    expect(await runNode([commands[PREVIOUS]!, '--config', config, ...create])).toMatchObject({ code: 0 })
    await withShop(async (calls) => expect(await calls.sell()).toBe(1))
  })
  let ordered: unknown
  await serving('current', HOLD, async (db) => {
    await db.kv.increment('visits')
    await db.kv.merge([{ key: 'merged', type: 'counter', lca: { version: 0 }, incoming: { value: '5' } }])
    await db.kv.json().put('json', { a: 1, b: 2 })
    expect(await db.kv.json().condPut('json', { b: 2, a: 1 }, 'swapped')).toMatchObject({ ok: true })
    await db.quotas.set('logs/', '1MiB')
    await db.kv.put('logs/1', 'line', { ttl: '1h', idempotencyKey: 'line-1' })
    await db.kv.txn().increment('steps', 2).enqueue(db.queue('mail'), 'welcome', { id: 'ada' }).commit()
    await db.kv.expire('steps', '1h')
    await (await db.lock('held')).release()
    await (await db.semaphore('exporters', { limit: 2 }).acquire()).release()
    expect((await etcd('lease/grant', { ID: 7, TTL: 3_600 })).status).toBe(200)
    expect((await etcd('kv/put', { key: btoa('etcd'), value: btoa('1'), lease: 7 })).status).toBe(200)
    expect(await runCommand(['timeouts', '--max', '20s', '--config', config])).toMatchObject({ code: 0 })
    expect(await runCommand(['lease-reads', 'off', '--config', config])).toMatchObject({ code: 0 })
    await runJobs(db)
    expect([await spend(db, 3), await spend(db, 4)]).toEqual([3, 7])
    await withShop(async (calls) => {
      ordered = await order(calls)
      expect(await calls.sell()).toBe(2)
    })
    expect(await status()).toContain(`downgrade: possible to ${PREVIOUS}; held at ${PREVIOUS} by r1`)
    expect(await runCommand(['backup', join(dir, 'held.backup'), '--config', config])).toMatchObject({ code: 0 })
  })
  await serving(PREVIOUS, [], async (db) => {
    const keys = ['first', 'visits', 'merged', 'json', 'logs/1', 'etcd']
    expect(await db.kv.getMany(keys)).toEqual(['before the upgrade', '1', '5', '"swapped"', 'line', '1'])
    expect(await db.quotas.list()).toMatchObject([{ prefix: 'logs/', limit: 2 ** 20 }])
    expect(await db.kv.getEntry('steps')).toMatchObject({ value: '2', ttlMs: expect.any(Number) })
    expect(await db.queue('mail').get('ada')).toMatchObject({ state: 'ready', data: 'welcome' })
    expect(await db.kv.count({ prefix: 'ran/' })).toBe(20)
    expect(await db.queue('jobs').counts()).toEqual({ ready: 0, delayed: 2, running: 0, dead: 0 })
    expect((await db.queue('jobs').get('fails'))!.error).toContain('RangeError: no attempt can succeed')
    expect((await db.queue('jobs').get('is postponed'))!.error).toContain('vkv/14')
    expect(await spend(db, 5)).toBe(12)
    expect((await runCommand(['lease-reads', '--config', config])).out).toMatch(/main +off/)
    await withShop(async (calls) => expect([await order(calls), await calls.sell()]).toEqual([ordered, 3]))
  })
})

test('without the hold, the group switches, and the previous release refuses its data and leaves it whole', async () => {
  await serving('current', [], async (db) => {
    await db.kv.put('late', 'after the switch')
    await until('the switch', async () => (await status()).includes('machine vkv/14'))
    expect([await spend(db, 6), await db.queue('jobs').clear({ state: 'delayed' })]).toEqual([18, 2])
    const { out } = await runCommand(['status', '-o', 'json', '--config', config])
    expect(JSON.parse(out).downgrade.possibleTo).toEqual([])
  })
  await expect(serving(PREVIOUS, [], async () => undefined)).rejects.toThrow(/vkv\/14/)
  await serving('current', [], async (db) => expect(await db.kv.get('late')).toBe('after the switch'))
})

test('the previous release restores the backup of a held cluster', async () => {
  for (const id of ['c1', 'r1']) rmSync(join(dir, id), { recursive: true })
  await serving(PREVIOUS, [], async () => {
    const coppice = (...args: string[]) => runNode([commands[PREVIOUS]!, ...args, '--config', config])
    const from = ['--restore', join(dir, 'held.backup'), '--source', 'main']
    expect(await coppice('group', 'create', 'copy', ...from, '--timeout', '60s')).toMatchObject({ code: 0 })
    expect((await coppice('--group', 'copy', 'kv', 'get', 'json')).out).toContain('swapped')
    await using copy = await connect([config], { group: 'copy', timeout: '60s' })
    expect((await Array.fromAsync(copy.kv.history('spent'))).map(({ value }) => value)).toEqual(['7', '3'])
  })
})
