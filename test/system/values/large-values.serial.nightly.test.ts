// Values up to the largest, on real processes: several at once arrive whole, small operations go on
// beside them, and nobody is taken for dead because of them.
import { createHash, randomBytes } from 'node:crypto'
import { MAX_VALUE_BYTES } from '@coppice/protocol'
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import type { Host } from '../../kit/host.ts'

const WRITERS = 3
const STEPS = 2
let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1 })
  db = await cluster.connect()
})
afterAll(() => cluster?.stop())

const digest = (bytes: Uint8Array | undefined): string =>
  bytes === undefined ? 'missing' : createHash('sha256').update(bytes).digest('hex')
const key = (name: string): Uint8Array => Buffer.from(name)
const longestStallMs = ({ events }: Host): number =>
  Math.max(0, ...events.filter(({ event }) => event === 'loopStalled').map(({ sleptMs }) => Number(sleptMs)))

test('concurrent values of the maximum size arrive whole, while small operations continue and no running member is evicted', async () => {
  const before = (await cluster.view()).state.epoch
  const writers = await Promise.all(Array.from({ length: WRITERS }, () => cluster.connect()))
  const values = writers.map((_, i) => randomBytes(MAX_VALUE_BYTES - i))
  let writing = true
  let steps = 0
  const counting = (async () => {
    // Done twice or lost, a step would find another number than its own.
    for (; writing; steps++) {
      const expected = steps === 0 ? undefined : String(steps)
      const stepped = await db.kv.condPut('counter', expected, String(steps + 1))
      expect(stepped.ok, `step ${steps}`).toBe(true)
      expect(await db.kv.get('counter')).toBe(String(steps + 1))
    }
  })()
  // Large values are under way until the small operations have got through, however fast either is.
  const written = writers.map(async (writer, i) => {
    do await writer.kv.put(`large/${i}`, values[i]!)
    while (writing && steps < STEPS)
  })
  await Promise.race([Promise.all(written), counting]).finally(() => (writing = false))
  await counting
  // Each value is read by a client that did not write it, all at once, twice: two replicas may
  // answer.
  const read = (reader: Db, i: number): Promise<Uint8Array | undefined> =>
    reader.kv.bytes.get(key(`large/${(i + 1) % WRITERS}`))
  for (let round = 0; round < 2; round++) {
    const found = await Promise.all(writers.map(read))
    expect(found.map(digest)).toEqual(values.map((_, i) => digest(values[(i + 1) % WRITERS])))
  }
  expect(await db.kv.get('counter')).toBe(String(steps))
  // A busy machine may keep a member from running, and then it is rightly taken for silent.
  const { history, params } = (await cluster.view()).state
  const needless = () => {
    const stalled = cluster.replicas.filter((replica) => longestStallMs(replica) > params.failMs / 2)
    return history
      .filter(({ epoch, cause }) => epoch > before && cause !== 'restore')
      .filter(({ detail }) => !stalled.some(({ id }) => detail.includes(`${id} is silent`)))
  }
  // A replica logs a stall only when the stall is over.
  await expect.poll(needless, { timeout: 10_000 }).toEqual([])
})

test('a value above the limit is refused before it is sent', async () => {
  const tooLarge = db.kv.put('too-large', new Uint8Array(MAX_VALUE_BYTES + 1))
  await expect(tooLarge).rejects.toMatchObject({ code: 'TOO_LARGE', outcome: 'not-applied' })
  await expect(db.kv.put('too-large', new Uint8Array(17 * 1024 * 1024))).rejects.toMatchObject({ attempts: 0 })
  expect(await db.kv.get('too-large')).toBeUndefined()
})
