// What a thousand puts cost, in things that are the same on every machine: a frame, a copy or a call to
// the system more for each of them fails here. Three replicas, a config server and a client run in this
// process, with sockets and stores as in production, while time stands still.
import type * as Fs from 'node:fs'
import { Session } from 'node:inspector/promises'
import { startEmbedded } from '@coppice/embedded'
import { nextTurn } from '@coppice/runtime'
import { wsTransport } from '@coppice/runtime/server'
import type { Db } from '@coppice/vkv'
import { beforeEach, expect, test, vi } from 'vitest'
import { Network } from '../../../packages/embedded/src/shell/network.ts'
import { freshDir, onCleanup } from '../../replica/shell/support/stores.ts'
import { counts } from './counts.ts'
import { metered, watchProcess } from './meter.ts'
import { letTimeGo, stopTime } from './still-time.ts'

vi.mock('../../../packages/runtime/src/process/time/timers.ts', async (original) => {
  const { stillTimers } = await import('./still-time.ts')
  return stillTimers(await original())
})

vi.mock('node:fs', async (original) => {
  const { count } = await import('./counts.ts')
  const fs = await original<typeof Fs>()
  const counted = (what: string, names: (keyof typeof Fs)[]) =>
    names.map((name) => [
      name,
      (...given: never[]) => {
        count(what)
        return (fs[name] as (...given: never[]) => unknown)(...given)
      },
    ])
  const watched = Object.fromEntries([
    ...counted('writes to disks', ['write', 'writeSync', 'writev', 'writevSync']),
    ...counted('syncs of disks', ['fsync', 'fsyncSync', 'fdatasync', 'fdatasyncSync']),
  ])
  return { ...fs, ...watched, default: { ...fs, ...watched } }
})

const WAVES = 20
const PUTS = 50
const VALUE = new Uint8Array(512).fill(7)
/** Of a log's writes that are made by another thread, before it trusts its disk. */
const FIRST_WRITES = 64
/** Above what is expected. */
const ROOM = 1.25

let db: Db

beforeEach(async () => {
  vi.spyOn(Network.prototype, 'transportOf').mockImplementation(() => metered(wsTransport))
  vi.spyOn(Network.prototype, 'dialOf').mockImplementation(() => metered(wsTransport).dial)
  const cluster = await startEmbedded({ storage: freshDir(), listen: true })
  onCleanup(() => cluster.close())
  db = await cluster.connect()
  await wave()
  stopTime()
  onCleanup(letTimeGo)
  for (let i = 0; i < FIRST_WRITES; i++) await db.kv.bytes.put('first', VALUE)
  // A slow first wave may have narrowed the windows of the clerk and the primary. A burst opens them.
  await Promise.all(Array.from({ length: 6 }, wave))
  await quiet()
  watchProcess()
  onCleanup(() => void vi.restoreAllMocks())
  counts.clear()
}, 60_000)

/** Puts that one turn makes. */
async function wave() {
  await Promise.all(Array.from({ length: PUTS }, (_, i) => db.kv.bytes.put(`key ${i}`, VALUE)))
}

/** What is under way arrives. */
async function quiet() {
  for (let i = 0; i < 20; i++) await nextTurn()
}

/** What was counted more often than this, with some room, or not at all. */
function strange(expected: Record<string, number>, margin = ROOM) {
  const found = Object.keys(expected).map((what) => [what, counts.get(what) ?? 0] as const)
  return Object.fromEntries(found.filter(([what, n]) => n === 0 || n > expected[what]! * margin))
}

test('the puts of one turn share their frames and disk writes', async () => {
  for (let i = 0; i < WAVES; i++) await wave()
  await quiet()
  const client = { 'frames: requests': WAVES, 'frames: replies': WAVES }
  const backups = { 'frames: append': 2 * WAVES, 'frames: appendAck': 2 * WAVES, 'frames: commit': 2 * WAVES }
  const system = { 'writes to sockets': 8 * WAVES, 'reads of sockets': 8 * WAVES, 'writes to disks': 3 * WAVES }
  expect(strange({ ...client, ...backups, ...system, 'wake-ups': 8 * WAVES })).toEqual({})
  // Where a file can be opened so that its writes are durable, there are none.
  expect(counts.get('syncs of disks') ?? 0).toBeLessThanOrEqual(3 * WAVES * ROOM)
})

test('the commit index of a record travels with the next record', async () => {
  for (let i = 0; i < WAVES; i += 2) {
    const first = wave()
    await nextTurn()
    await Promise.all([first, wave()])
  }
  await quiet()
  expect(strange({ 'frames: append': 2 * WAVES, 'frames: appendAck': 2 * WAVES })).toEqual({})
  // Only that of the second has nobody to go with.
  expect(strange({ 'frames: commit': WAVES })).toEqual({})
})

test('the value of a put is copied at most 21 times', async () => {
  for (let i = 0; i < WAVES; i++) await wave()
  await quiet()
  // The client makes 4 copies, the primary 3, each backup 1, and each of the three states 3: table, history, changes.
  // Without TLS, the client masks one more copy, and the primary one for each backup.
  const copies = counts.get('bytes copied')! / (WAVES * PUTS * VALUE.length)
  expect(copies).toBeGreaterThan(3)
  expect(copies).toBeLessThan(21.4)
})

test('a single put takes a bounded number of calls in the cores, drivers, codecs and links', async () => {
  const session = new Session()
  session.connect()
  onCleanup(() => session.disconnect())
  await session.post('Profiler.enable')
  await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false })
  // Functions that were optimized before are counted only once they have run again.
  await db.kv.bytes.put('single', VALUE)
  await quiet()
  await session.post('Profiler.takePreciseCoverage')
  for (let i = 0; i < PUTS; i++) await db.kv.bytes.put('single', VALUE)
  await quiet()
  const { result } = await session.post('Profiler.takePreciseCoverage')
  await session.post('Profiler.stopPreciseCoverage')
  const callsIn = (place: string) =>
    result
      .filter(({ url }) => url.includes(place))
      .flatMap(({ functions }) => functions)
      .reduce((sum, { ranges }) => sum + ranges[0]!.count / PUTS, 0)
  const drivers = callsIn('/node-driver.ts')
  counts.set('cores', callsIn('/replica/src/core/')).set('drivers', drivers)
  // The drivers lie in the package of the codecs, and count as a part of the links.
  counts.set('codecs', callsIn('/protocol/src/') - drivers)
  counts.set('links', callsIn('/runtime/src/') + callsIn('/node_modules/ws/') + drivers)
  // The totals of three replicas and the client. `npm run bench -- calls --functions 50` shows where they come from.
  expect(strange({ cores: 975, drivers: 111, codecs: 1_020, links: 835 }, 1.1)).toEqual({})
})
