// Clients of 0.5.0 and today's clients share a semaphore at each stage of an upgrade.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, expect, test } from 'vitest'
import { connect } from '@coppice/vkv'
import { Dev } from '../../kit/dev.mjs'
import { unpackPackages } from '../../released/archive.mjs'

const LIMIT = 4
const PATIENT = { timeout: '2m' }

const scratch = mkdtempSync(join(tmpdir(), 'coppice-semaphore-'))
const installed = join(unpackPackages(scratch, '0.5.0'), '@coppice')
const released: { connect: typeof connect } = await import(
  /* @vite-ignore */ pathToFileURL(join(installed, 'vkv/dist/index.js')).href
)
let dev: Dev | undefined
afterAll(async () => {
  await dev?.remove()
  rmSync(scratch, { recursive: true, force: true })
})

test.each([
  { stage: 'on 0.5.0', command: join(installed, 'cli/bin/coppice.js'), settings: {}, switches: false },
  { stage: 'while the version is held', settings: { COPPICE_HOLD_VERSION: '0.5.0' }, switches: false },
  { stage: 'across the switch to vkv/9', settings: {}, switches: true },
])('old and new clients keep the limit together, and none starves: $stage', async ({ command, settings, switches }) => {
  await dev?.signal('SIGTERM')
  dev = new Dev(join(scratch, 'data'), command)
  await dev.start(['--replicas', '2', '--config-servers', '1', '--spares', '0'], settings)
  await using old = await released.connect(dev.url, PATIENT)
  await using today = await connect(dev.url, PATIENT)
  const callers = [old, today].flatMap((db) => [1, 1, 2, LIMIT].map((weight) => ({ db, weight, turns: 0 })))
  let [used, peak] = [0, 0]
  await Promise.all(
    callers.map(async (caller) => {
      const { db, weight } = caller
      while (callers.some(({ turns }) => turns < 10)) {
        await using permit = await db.semaphore('pool', { limit: LIMIT }).acquire({ weight, ttl: '1m' })
        peak = Math.max(peak, (used += weight))
        for (let i = 0; i < 3; i++) await permit.kv.put('k', 'v')
        used -= weight
        caller.turns++
      }
    }),
  )
  expect(peak).toBe(LIMIT)
  // A registration prefers a newer format too.
  await using other = await connect(dev.url, PATIENT)
  await other.kv.register('instance', 'up')
  expect(await old.kv.get('instance')).toBe('up')
  expect((await dev.succeed('status')).includes('vkv/11')).toBe(switches)
})

test('a thousand simultaneous callers get a permit, and /locks lists them as one semaphore', async () => {
  await using db = await connect(dev!.url, PATIENT)
  const burst = db.semaphore('burst', { limit: 1_000 })
  await Promise.all(Array.from({ length: 1_000 }, () => burst.acquire({ wait: 0, ttl: '5m', owner: 'me' })))
  await db.lock('plain')
  const answers = await Promise.all(
    dev!.clusterJson.replicas.map(({ address }) => fetch(`http://${address}/locks?semaphores=true`)),
  )
  const holders = Array.from({ length: 100 }, () => ({ says: 'me', weight: 1 }))
  expect(await answers.find(({ ok }) => ok)!.json()).toMatchObject({
    more: false,
    entries: [
      { name: 'burst', waiters: 0, semaphore: { limit: 1_000, weight: 1_000, held: 1_000, holders } },
      { name: 'plain' },
    ],
  })
})
