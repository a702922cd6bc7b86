// A primary that is neither dead nor well: its disk hangs, or the whole process is stopped and
// wakes up again. Others take over; what it answers afterwards is never stale.
import { fileURLToPath } from 'node:url'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { pause, until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'
import { type PinnedAnswer, PinnedReader } from '../support/pinned-reader.ts'

const HANGING = fileURLToPath(new URL('../support/hanging-replica.mjs', import.meta.url))
let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start({ scripts: { r1: HANGING, r2: HANGING, r3: HANGING, r4: HANGING } })
  db = await cluster.connect()
})
afterAll(() => cluster?.stop())

test('a primary whose disk hangs is replaced, and no write is lost', async () => {
  const reader = await cluster.connect()
  const load = new Load(db, 'hanging', 64, [reader])
  await load.moreWrites()
  const { epoch, members } = await cluster.settled()
  const stuck = cluster.byId(members[0]!)
  stuck.signal('SIGUSR2')
  // It goes on for a while with what was on its way to the disk; then nothing commits until it is
  // replaced.
  await until('epoch without it', async () => {
    const { state } = await cluster.view()
    return state.epoch > epoch && !state.members.includes(stuck.id)
  })
  await load.moreWrites()
  await cluster.whole()
  stuck.signal('SIGUSR2')
  await load.moreWrites()
  await load.finish()
  expect(stuck.isRunning).toBe(true)
})

test('a primary that was stopped for three seconds serves no stale read when it continues', async () => {
  const load = new Load(db, 'stopped', 64)
  const key = 'stopped/watermark'
  await db.kv.put(key, '0')
  await load.moreWrites()
  // A replica refuses reads while its epoch changes.
  const { stopped, reader, first } = await until('answer of the primary', async () => {
    const primary = await cluster.primary()
    const pinned = new PinnedReader(primary.address)
    const answer = await pinned.get(key)
    if (answer.kind === 'value') return { stopped: primary, reader: pinned, first: answer.value }
    pinned.close()
    return undefined
  })
  expect(first).toBe('0')

  let watermark = 0
  let done = false
  const raised = (async () => {
    while (!done) {
      await db.kv.put(key, String(watermark + 1))
      watermark++
    }
  })()
  // Reads sent one after the other without waiting: those of the three seconds pile up in front of
  // the sleeper and are answered when it wakes, each with the least value it may show.
  const reads: { least: number; answer: Promise<PinnedAnswer> }[] = []
  const reading = (async () => {
    while (!done) {
      reads.push({ least: watermark, answer: reader.get(key) })
      await pause(5)
    }
  })()
  stopped.signal('SIGSTOP')
  await pause(3_000)
  // It must sleep through the beginning of the epoch that replaces it.
  await until('epoch without it', async () => !(await cluster.view()).state.members.includes(stopped.id))
  const sleptThrough = watermark
  await load.moreWrites()
  stopped.signal('SIGCONT')
  await load.moreWrites(2_000)
  done = true
  await Promise.all([raised, reading])
  const stale: string[] = []
  for (const { least, answer } of reads) {
    const result = await answer
    if (result.kind === 'none') continue
    if (Number(result.value) < least) stale.push(`${result.value} after ${least} was acknowledged`)
  }
  reader.close()
  expect(stale).toEqual([])
  expect(watermark).toBeGreaterThan(sleptThrough)
  await load.finish()
  await cluster.whole()
})
