// Watchers of a cluster of real processes see every change once and in order while servers are
// killed and members are replaced.
import type { Db } from '@coppice/vkv'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { runCommand } from '../../kit/command.mjs'
import { watchersOf, Writer } from '../support/watchers.ts'

let cluster: Cluster
let db: Db

beforeAll(async () => {
  cluster = await Cluster.start({ configServers: 1, replicas: 6 })
  db = await cluster.connect()
})
afterAll(() => cluster?.stop())

test('watches deliver every change once and in order while each member is killed in turn', async () => {
  // Six clerks choose their replicas at random: nearly surely each member serves some.
  const watchers = await watchersOf(cluster, 'kills/', 6)
  const writer = new Writer(db, 'kills/', 4)
  for (let i = 0; i < 3; i++) {
    await writer.more()
    // The primary first, then whoever was a backup.
    const victim = cluster.byId((await cluster.settled()).members[i]!)
    await victim.kill()
    await writer.more()
    await victim.start()
    await cluster.whole()
  }
  await writer.more()
  await writer.stop()
  for (const watcher of watchers) await watcher.finish(writer.written)
})

test('watches that start while a member is stalled receive the later changes', async () => {
  const clients = await Promise.all(Array.from({ length: 6 }, () => cluster.connect()))
  for (const client of clients) await client.kv.put('still/known', 'v')
  // Each client asks a member at random: nearly surely some ask this one.
  const still = cluster.byId((await cluster.settled()).members[2]!)
  still.signal('SIGSTOP')
  try {
    await Promise.all(
      clients.map(async (client, i) => {
        const watch = client.kv.watch(`still/${i}/`)
        const own = client.kv.put(`still/${i}/own`, 'v')
        await watch.ready
        await db.kv.put(`still/${i}/after`, 'v')
        await own
        const reported = new Set<string>()
        while (reported.size < 2) {
          const { value: event } = await watch.next()
          if (event?.type === 'put') reported.add(event.key)
        }
        await watch.return()
      }),
    )
  } finally {
    still.signal('SIGCONT')
  }
  await cluster.whole()
  for (const client of clients) await client.close()
})

test('watches continue without a gap when all members are replaced', async () => {
  const watchers = await watchersOf(cluster, 'moves/', 3)
  const writer = new Writer(db, 'moves/', 4)
  await writer.more()
  const { members: before, spares: others } = await cluster.settled()
  const result = await cluster.admin.reconfigure(others, 'disjoint')
  expect(result.ok, result.message).toBe(true)
  expect(await cluster.membersIn(result.epoch)).toEqual(others)
  await cluster.whole()
  for (const id of before) await cluster.byId(id).kill()
  await writer.more()
  await writer.stop()
  for (const watcher of watchers) await watcher.finish(writer.written)
  for (const id of before) await cluster.byId(id).start()
})

test('a watch from a past index continues a page of a range without a gap', async () => {
  const writer = new Writer(db, 'pages/', 2)
  await writer.more(50)
  const state = new Map<string, string>()
  let from = Infinity
  for await (const { entries, index } of db.kv.range({ prefix: 'pages/' }).pages()) {
    for (const { key, value } of entries) state.set(key, value)
    from = Math.min(from, index)
  }
  await writer.more(50)
  await writer.stop()
  const { version } = await db.kv.put('pages/end', '')
  for await (const event of db.kv.watch('pages/', { from })) {
    if (event.type === 'put') state.set(event.key, event.value)
    if (event.type === 'delete') state.delete(event.key)
    if (event.type === 'put' && event.version === version) break
  }
  for (const [key, value] of state) expect(value).toBe(await db.kv.get(key))
})

test('kv watch prints one line for each change, and exits with 130 on Ctrl-C', async () => {
  const { version } = await db.kv.put('cli/a', 'first')
  await db.kv.delete('cli/a')
  const config = cluster.addresses.join(',')
  const ran = await runCommand(['kv', 'watch', 'cli/', '--from', String(version), '-o', 'json', '--config', config], {
    onStarted: (child) => {
      let lines = 0
      child.stdout!.on('data', (data: Buffer) => {
        lines += data.toString().split('\n').length - 1
        if (lines >= 2) child.kill('SIGINT')
      })
    },
  })
  expect([ran.code, ran.err]).toEqual([130, ''])
  const lines = ran.out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as object)
  expect(lines).toMatchObject([
    { type: 'put', key: 'cli/a', value: 'first', version, next: version + 1 },
    { type: 'delete', key: 'cli/a' },
  ])
})
