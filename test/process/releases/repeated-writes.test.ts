// A write with an idempotency key and a condition on a value is recognized when a client of another release repeats it.
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as todaysEmbedded from '@coppice/embedded'
import * as todaysVkv from '@coppice/vkv'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { unpackPackages } from '../../released/archive.mjs'

const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'coppice-repeated-')))
afterAll(() => rmSync(scratch, { recursive: true, force: true }))
const RELEASES = ['0.7.0', '0.8.0', '0.9.0']
for (const release of RELEASES) unpackPackages(join(scratch, release), release)

async function load<T>(release: string, name: string, todays: T): Promise<T> {
  if (release === 'today') return todays
  return import(pathToFileURL(createRequire(join(scratch, release, 'index.js')).resolve(name)).href)
}

type View = todaysVkv.Kv<string, object>
const job = z.object({ id: z.string().default(() => crypto.randomUUID()), name: z.string() })
const VIEWS: Record<string, (kv: todaysVkv.Kv) => View> = {
  json: (kv) => kv.json<object>(),
  typed: (kv) => kv.typed<object>(job),
}

const txn = (view: View, key: string, condition: object) => view.txn().if(key, condition).put(key, { name: 'then' })
const withElse = (view: View, key: string, condition: object) =>
  txn(view, key, condition).else((t) => t.put(key, { name: 'else' }, { ttl: '1h' }))
const [same, other] = [{ name: 'mail' }, { name: 'other' }]

/** Each of these writes, and so leaves a reply under its idempotency key. */
const WRITES: Record<string, [boolean, (view: View, key: string) => Promise<{ ok: boolean; version?: number }>]> = {
  value: [true, (view, key) => txn(view, key, { value: same }).commit({ idempotencyKey: key })],
  valueNot: [true, (view, key) => txn(view, key, { valueNot: other }).commit({ idempotencyKey: key })],
  then: [true, (view, key) => withElse(view, key, { value: same }).commit({ idempotencyKey: key })],
  else: [false, (view, key) => withElse(view, key, { value: other }).commit({ idempotencyKey: key })],
  elseOfValueNot: [false, (view, key) => withElse(view, key, { valueNot: same }).commit({ idempotencyKey: key })],
  condPut: [true, (view, key) => view.condPut(key, same, { name: 'then' }, { idempotencyKey: key })],
}

test.each(['today', '0.9.0', '0.7.0'])(
  'servers of %s recognize a write that a client of another release repeats',
  async (servers) => {
    const { startEmbedded } = await load(servers, '@coppice/embedded', todaysEmbedded)
    const cluster = await startEmbedded({ listen: true, replicas: 1 })
    onTestFinished(() => cluster.close())
    const clients: Record<string, todaysVkv.Kv> = {}
    for (const release of [...RELEASES, 'today']) {
      const db = await (await load(release, '@coppice/vkv', todaysVkv)).connect(cluster.url, { timeout: '30s' })
      onTestFinished(() => db.close())
      clients[release] = db.kv
    }
    const pairs = [
      ['0.7.0', 'today'],
      ['0.8.0', 'today'],
      ['0.9.0', 'today'],
      ['today', 'today'],
      ['today', '0.9.0'],
      ['today', '0.8.0'],
      ['0.9.0', 'today'],
      ['0.8.0', 'today'],
    ] as const
    // The first three pairs begin before the switch to vkv/12, which today's client causes.
    const repetitions: (() => Promise<void>)[] = []
    for (const [i, [first, second]] of pairs.entries())
      for (const [viewName, viewOf] of Object.entries(VIEWS))
        for (const [name, [ok, write]] of Object.entries(WRITES)) {
          const key = `${name} of a ${viewName} view by ${first} and ${second}, pair ${i}`
          await viewOf(clients[first]!).put(key, same)
          const result = await write(viewOf(clients[first]!), key)
          expect(result.ok, key).toBe(ok)
          repetitions.push(async () => {
            const repeated = await write(viewOf(clients[second]!), key).catch((error: unknown) => error)
            expect(repeated, key).toMatchObject({ ok, version: result.version })
          })
        }
    for (const repeat of repetitions) await repeat()
  },
)
