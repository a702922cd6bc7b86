// The store of a cluster of real processes as it was at any moment of a busy run.
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { undo } from '../../../packages/cli/src/kv/undo.ts'
import { stepFor, type UndoStep } from '../../../packages/cli/src/kv/undo-plan.ts'
import { Cluster } from '../../kit/cluster.ts'
import { seeded } from '../../kit/random.mjs'
import { Writer } from '../support/watchers.ts'

const random = seeded(1)
const POINTS_IN_TIME = 100

let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  db = await cluster.connect()
})
afterAll(() => cluster?.stop())

/** The keys right after entry `at`, according to the replies that the writer received. */
function modelAt({ written }: Writer, at: number): string[] {
  const found = new Map<string, string>()
  for (const [version, change] of [...written].toSorted(([a], [b]) => a - b)) {
    const [key, value] = change.split(' ') as [string, string]
    if (version > at) break
    if (value === 'gone') found.delete(key)
    else found.set(key, `${key} ${value} ${version}`)
  }
  return [...found.values()].toSorted()
}

test('a range at each of 100 past indexes of a busy run returns the keys of that time', async () => {
  const writer = new Writer(db, 'busy/', 12)
  await writer.more(500)
  const [, backup] = await cluster.members()
  await backup!.kill()
  await writer.more(500)
  await backup!.start()
  await cluster.whole()
  // All pages show one moment, though the writer goes on.
  const pages: string[] = []
  let first = 0
  for await (const { entries, index } of db.kv.range({ prefix: 'busy/', at: 'now', pageSize: 2 }).pages()) {
    first ||= index
    pages.push(...entries.map(({ key, value, version }) => `${key} ${value} ${version}`))
    await writer.more(20)
  }
  await writer.stop()
  expect(pages).toEqual(modelAt(writer, first - 1))

  const versions = [...writer.written.keys()].toSorted((a, b) => a - b)
  const readers = await Promise.all(Array.from({ length: 4 }, () => cluster.connect()))
  for (let i = 0; i < POINTS_IN_TIME; i++) {
    const at = versions[Math.floor(random() * versions.length)]!
    const found: string[] = []
    const range = readers[i % readers.length]!.kv.range({ prefix: 'busy/', at, pageSize: 5 })
    for await (const { key, value, version } of range) found.push(`${key} ${value} ${version}`)
    expect(found, `at ${at}`).toEqual(modelAt(writer, at))
  }
})

test('undo keeps and names the keys that changed after its plan, and watchers see the other changes', async () => {
  // The last two are no text, and read alike.
  const keys = ['a', 'b', 'c', 'd'].map((name) => Buffer.from(`plan/${name}`))
  keys.push(Buffer.from('plan/\xfe', 'latin1'), Buffer.from('plan/\xff', 'latin1'))
  for (const key of keys) await db.kv.bytes.put(key, Buffer.from('before'))
  const { first } = await db.kv.deleteRange({ prefix: 'plan/' })
  const steps: UndoStep[] = []
  for await (const change of db.kv.bytes.changed({ prefix: 'plan/', since: first - 1 }))
    steps.push(stepFor(change) as UndoStep)
  expect(steps).toHaveLength(keys.length)
  await db.kv.bytes.put(keys[1]!, Buffer.from('later'))
  await db.kv.bytes.put(keys[5]!, Buffer.from('later'))
  const watch = db.kv.watch('plan/')
  await watch.ready
  const left = await undo(db, steps, performance.now())
  expect(left.map(({ key }) => Buffer.from(key))).toEqual([keys[1], keys[5]])
  const reported: string[] = []
  while (reported.length < 4) {
    const { value: event } = await watch.next()
    if (event?.type === 'put') reported.push(event.value)
  }
  await watch.return()
  expect(reported).toEqual(['before', 'before', 'before', 'before'])
  expect(await db.kv.get('plan/b')).toBe('later')
})
