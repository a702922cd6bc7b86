// The way back that docs/operating/upgrade.md describes, with the packages of the earlier releases.
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { connect, type Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { COMMAND, runCommand, runNode } from '../../kit/command.mjs'
import { freeAddress, until } from '../../kit/index.mjs'
import { ServerProcess } from '../../kit/server-process.mjs'
import { shop } from '../../released/0.3.0/shop-2.mjs'
import { RELEASES, unpackPackages } from '../../released/archive.mjs'

const dir = mkdtempSync(join(tmpdir(), 'coppice-downgrade-'))
const RELEASED = fileURLToPath(new URL('../../released/0.3.0', import.meta.url))
const LAST = RELEASES.at(-1)!
const commands: Record<string, string> = { current: COMMAND }
let config: string
let replica: string

beforeAll(async () => {
  for (const release of ['0.2.0', '0.3.0', '0.5.0', '0.6.0', LAST]) {
    mkdirSync(join(dir, release))
    commands[release] = join(unpackPackages(join(dir, release), release), '@coppice/cli/dist/main.js')
  }
  ;[config, replica] = [await freeAddress(), await freeAddress()]
})
afterAll(() => rmSync(dir, { recursive: true, force: true }))

/** Runs a cluster of this release on the same data as before, while `work` lasts. */
async function serving(release: string, flags: string[], work: (db: Db) => Promise<void>) {
  const serverOf = (id: string, kind: 'config' | 'replica', address: string, args: string[]) => {
    const dataDir = join(dir, id)
    const common = ['--id', id, '--listen', address, '--data', dataDir]
    return new ServerProcess({ id, kind, address, dataDir }, [commands[release]!, 'server', ...args, ...common])
  }
  const machines = release === 'current' ? RELEASED : join(dir, release)
  const servers = [
    serverOf('c1', 'config', config, ['configsvc', '--peers', `c1=${config}`, '--wanted', '1', ...flags]),
    serverOf('r1', 'replica', replica, ['replica', '--config', `c1=${config}`, '--machines', machines, ...flags]),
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
  fetch(`http://${replica}/v3/kv/${path}`, { method: 'POST', body: JSON.stringify(body) })
const status = async () => (await runCommand(['status', '--config', config])).out

type Calls = Record<'order' | 'sell', (...args: unknown[]) => Promise<unknown>>
async function withShop(work: (calls: Calls) => Promise<void>): Promise<void> {
  const db = await connect([config], { group: 'shop', timeout: '60s' })
  await work(db.machine(shop) as unknown as Calls).finally(() => db.close())
}

test('after an increment, an etcd read and a write that a hold refuses, 0.2.0 opens the data', async () => {
  await serving('0.2.0', [], async (db) => void (await db.kv.put('first', 'of 0.2.0')))
  await serving('current', ['--hold-version', '0.2.0'], async (db) => {
    expect(await status()).toContain(
      'downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0, 0.3.0, 0.2.0, 0.1.0; held at 0.2.0 by r1',
    )
    await db.kv.increment('visits')
    const refused = await etcd('put', { key: btoa('etcd'), value: btoa('1') })
    expect(await refused.json()).toMatchObject({ code: 9, message: expect.stringMatching(/vkv\/7.*--hold-version/) })
  })
  await serving('current', [], async (db) => {
    await db.kv.increment('visits')
    expect(await (await etcd('range', { key: btoa('first') })).json()).toMatchObject({ count: '1' })
    expect(await status()).toContain('downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0, 0.3.0, 0.2.0\n')
  })
  await serving('0.2.0', [], async (db) => {
    expect(await db.kv.getMany(['first', 'visits', 'etcd'])).toEqual(['of 0.2.0', '2', undefined])
  })
})

test('after everything that a hold at 0.3.0 admits, 0.3.0 opens the data', async () => {
  await serving('current', ['--hold-version', '0.3.0'], async (db) => {
    // The first merge takes the group from vkv/6 to the corrected merge rules.
    await db.kv.merge([{ key: 'merged', type: 'lww', lca: { version: 0 }, incoming: { value: '["old",5,"a"]' } }])
    await until('vkv/7', async () => (await status()).includes('machine vkv/7'))
    expect((await etcd('put', { key: btoa('etcd'), value: btoa('1') })).status).toBe(200)
    await db.kv.increment('visits')
    const bounds = await runCommand(['timeouts', '--max', '20s', '--config', config])
    expect(bounds).toMatchObject({ code: 4, err: expect.stringContaining('--hold-version') })
    expect(await status()).toContain(
      'downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0, 0.3.0; held at 0.3.0 by r1',
    )
  })
  await serving('0.3.0', [], async (db) => {
    expect(await db.kv.getMany(['first', 'visits', 'etcd'])).toEqual(['of 0.2.0', '3', '1'])
  })
})

test('a hold refuses a call to a state machine that needs log/6, and 0.3.0 opens what the other calls wrote', async () => {
  cpSync(join(RELEASED, 'shop-2.mjs'), join(dir, '0.3.0/shop-2.mjs'))
  await serving('0.3.0', [], async () => {
    const create = ['group', 'create', 'shop', '--machine', 'shop-2.mjs', '--members', '1', '--timeout', '60s']
    expect(await runNode([commands['0.3.0']!, '--config', config, ...create])).toMatchObject({ code: 0 })
    await withShop(async (calls) => expect(await calls.sell()).toBe(1))
  })
  await serving('current', ['--hold-version', '0.3.0'], () =>
    withShop(async (calls) => {
      await expect(calls.order({ item: 'tea' }, { idempotencyKey: 'first' })).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(/log\/6.*--hold-version/),
      })
      // Without a hold, the effect of this command would switch the group.
      await calls.order({ item: 'tea' })
      expect(await calls.sell()).toBe(2)
      expect(await status()).toContain('downgrade: possible to 0.9.0, 0.8.0, 0.7.0, 0.6.0, 0.5.0, 0.4.0, 0.3.0; held')
    }),
  )
  await serving('0.3.0', [], () => withShop(async (calls) => expect(await calls.sell()).toBe(3)))
})

test('a hold at 0.5.0 admits log/7 and bounds for the timeouts, and that release opens the data', async () => {
  cpSync(join(RELEASED, 'shop-2.mjs'), join(dir, '0.5.0/shop-2.mjs'))
  const order = (calls: Calls) => calls.order({ item: 'rice' }, { idempotencyKey: 'second' })
  let ordered: unknown
  await serving('current', ['--hold-version', '0.5.0'], () =>
    withShop(async (calls) => {
      await until('log/7', async () => (await status()).includes('0.5.0; held at 0.5.0 by r1'))
      ordered = await order(calls)
      expect(await calls.sell()).toBe(4)
      expect(await runCommand(['timeouts', '--max', '20s', '--config', config])).toMatchObject({ code: 0 })
    }),
  )
  await serving('0.5.0', [], async (db) => {
    expect(await db.kv.getMany(['first', 'visits', 'etcd'])).toEqual(['of 0.2.0', '3', '1'])
    await withShop(async (calls) => expect([await order(calls), await calls.sell()]).toEqual([ordered, 5]))
  })
})

test.each([
  ['0.6.0', 6],
  [LAST, 8],
])('after a hold at %s, with an etcd lease and a lock, that release opens the data', async (release, sold) => {
  cpSync(join(RELEASED, 'shop-2.mjs'), join(dir, release, 'shop-2.mjs'))
  await serving('current', ['--hold-version', release], async (db) => {
    await withShop(async (calls) => expect(await calls.sell()).toBe(sold))
    const lease = await fetch(`http://${replica}/v3/lease/grant`, { method: 'POST', body: '{"TTL":3600}' })
    expect(lease.status).toBe(200)
    await (await db.lock('held')).release()
    expect(await status()).toMatch(new RegExp(`possible to .*${release}.*; held at ${release} by r1`))
  })
  await serving(release, [], async (db) => {
    expect(await db.kv.getMany(['first', 'visits', 'etcd'])).toEqual(['of 0.2.0', '3', '1'])
    await withShop(async (calls) => expect(await calls.sell()).toBe(sold + 1))
  })
})

test('the last release refuses the backup file of a cluster that is not held, but its servers get a group from it', async () => {
  const [file, target] = [join(dir, 'new.backup'), join(dir, 'restored')]
  await serving('current', [], async (db) => {
    await db.kv.put('text', 'a line of text '.repeat(1_000))
    // A backup is incomplete while the additional group is still loading.
    await withShop(async (calls) => expect(await calls.sell()).toBe(10))
    expect(await runCommand(['backup', file, '--config', config])).toMatchObject({ code: 0 })
  })
  const refused = spawnSync(process.execPath, [commands[LAST]!, 'restore', file, target], { encoding: 'utf8' })
  expect(refused).toMatchObject({ status: 4, stderr: expect.stringContaining('has backup format 3') })
  expect(existsSync(target)).toBe(false)

  for (const id of ['c1', 'r1']) rmSync(join(dir, id), { recursive: true })
  await serving(LAST, [], async () => {
    const coppice = (...args: string[]) => runCommand([...args, '--config', config])
    expect(await coppice('group', 'create', 'copy', '--restore', file, '--source', 'main')).toMatchObject({ code: 0 })
    expect((await coppice('--group', 'copy', 'kv', 'get', 'text')).out).toContain('a line of text')
    expect(await coppice('backup', file)).toMatchObject({ code: 0 })
    expect(readFileSync(file).toString('latin1', 0, 17)).toBe('coppice backup 2\n')
  })
})
