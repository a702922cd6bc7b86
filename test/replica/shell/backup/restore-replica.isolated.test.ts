// The time between a backup and its restore counts for keys and jobs, and not for holders.
import { Readable } from 'node:stream'
import { startEmbedded } from '@coppice/embedded'
import { EMPTY_BYTES } from '@coppice/protocol'
import { loadChanges, readStoppedStore, restoreReplica } from '@coppice/replica/server'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { expect, test, vi } from 'vitest'
import { lastEntryTime } from '../../../../packages/replica/src/core/services/time/timeline.ts'
import { freshDir } from '../support/stores.ts'

const clock = vi.hoisted(() => ({ aheadMs: 0 }))
vi.mock('@coppice/runtime', async (original) => ({
  ...(await original<object>()),
  wallMs: () => Date.now() + clock.aheadMs,
}))

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000]
const CODES = 2_500
const file = await backUp()

async function backUp(): Promise<Buffer> {
  const cluster = await startEmbedded({ replicas: 1, listen: true })
  const db = await cluster.connect()
  await db.kv.putMany(Array.from({ length: CODES }, (_, i) => ({ key: `code/${i}`, value: 'x'.repeat(i), ttl: '1h' })))
  await db.kv.put('cart', '', { ttl: '5h', idempotencyKey: 'once', idempotencyTtl: '1h' })
  await db.kv.put('user', '')
  await db.kv.put('worker', '', { session: await db.session({ ttl: '10m' }) })
  await db.lock('leader', { ttl: '10m' })
  for (const delay of ['1h', '5h'] as const) await db.queue('mail').enqueue({}, { delay })
  const { address } = db.clerk.configuration!.servers[0]!
  const bytes = Buffer.from(await (await fetch(`http://${address}/backup`)).arrayBuffer())
  await cluster.close()
  return bytes
}

/** Restores the file, and loads the new store. */
async function restoredAfter(ms: number, keepExpired = false) {
  clock.aheadMs = ms
  const dataDir = freshDir()
  const options = { backup: Readable.from([file]), dataDir, id: 'r1', keepExpired }
  const { expired, index } = await restoreReplica({ ...options, machine: (bytes) => new KvMachine(bytes) })
  const machine = new KvMachine(nodeBytes)
  await loadChanges((await readStoppedStore(dataDir))!, machine, Infinity)
  const hoursLeft: Record<string, number | undefined> = {}
  machine.keys.scan(EMPTY_BYTES, 0, 0, false, (handle) => {
    const { key, ttlMs } = machine.recordOf(handle)
    hoursLeft[Buffer.from(key).toString().split('/')[0]!] = ttlMs && Math.round(ttlMs / HOUR_MS)
    return true
  })
  return { expired, index, machine, hoursLeft, queue: machine.queuesAt(machine.elapsedMs)[0] }
}

test('keys expire and jobs are due at their original moments', async () => {
  const { expired, hoursLeft, queue } = await restoredAfter(2 * HOUR_MS)
  expect(expired).toBe(CODES)
  expect(hoursLeft).toStrictEqual({ cart: 3, user: undefined, worker: undefined })
  expect(queue).toMatchObject({ ready: 1, delayed: 1 })
})

test('locks, sessions and idempotency keys keep the time that they had left', async () => {
  const { machine, index } = await restoredAfter(2 * HOUR_MS)
  const start = machine.elapsedMs
  const countsAfter = (minutes: number) => {
    machine.tick(index + minutes, start + minutes * MINUTE_MS, { change: () => undefined } as never)
    return machine.counts
  }
  expect(countsAfter(9)).toEqual({ keys: 3, locks: 1, sessions: 1, once: 1 })
  expect(countsAfter(12)).toEqual({ keys: 2, locks: 0, sessions: 0, once: 1 })
  expect(countsAfter(61)).toMatchObject({ once: 0 })
})

test.each([
  ['with keepExpired', 2 * HOUR_MS, true],
  ['by a clock that is behind', -2 * HOUR_MS, false],
])('a restore %s counts no time', async (_, ms, keepExpired) => {
  const { expired, hoursLeft, queue } = await restoredAfter(ms, keepExpired)
  expect({ expired, hoursLeft, queue }).toMatchObject({
    expired: 0,
    hoursLeft: { code: 1, cart: 5 },
    queue: { delayed: 2 },
  })
})

test('the timeline dates the last entry of a group that was idle before its backup', () => {
  const lineage = [0, 1, 2].map((epoch) => [epoch, [0, 1, 50][epoch]!])
  const head = { index: 60, lineage }
  const [first, second] = [
    { epoch: 1, from: 1, originMs: 1_000 },
    { epoch: 2, from: 50, originMs: 4_000 },
  ]
  const timeWith = (...timeline: object[]): number => lastEntryTime({ ...head, timeline } as never, 9_000_000, 500)
  expect(timeWith(first, second)).toBe(4_500)
  // The log's time may have paused after an earlier epoch.
  expect(timeWith(first)).toBe(9_000_000)
})
