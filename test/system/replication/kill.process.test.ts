// kill -9 under load, on real processes: writes go on by themselves, nothing acknowledged is lost
// or done twice, the group is back at its size by itself.
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Db } from '@coppice/vkv'
import { Cluster } from '../../kit/cluster.ts'
import type { Host } from '../../kit/host.ts'
import { rounds, until } from '../../kit/index.mjs'
import { Load } from '../support/load.ts'

const WRITERS = 64
let cluster: Cluster
let db: Db
let readers: Db[]

beforeAll(async () => {
  cluster = await Cluster.start()
  db = await cluster.connect()
  readers = await Promise.all([cluster.connect(), cluster.connect(), cluster.connect()])
})
afterAll(() => cluster?.stop())

/**
 * Kills what `victims` names, again and again under load; each is started again, and the group is
 * whole before the next.
 */
async function killRounds(label: string, count: number, victims: () => Promise<Host[]>): Promise<void> {
  const load = new Load(db, label, WRITERS, readers)
  for (let round = 0; round < count; round++) {
    await load.moreWrites()
    // A stall under the load may have cost the group a member.
    await cluster.whole()
    const killed = await victims()
    const { epoch } = (await cluster.view()).state
    await Promise.all(killed.map((server) => server.kill()))
    await load.moreWrites()
    // What a member that stays had to be shipped: where writes wait for it, a part of the log at
    // the most.
    for (const { catchUp } of (await cluster.view()).state.history.filter(
      (h) => h.epoch > epoch && h.cause === 'failover',
    )) {
      expect(catchUp.map(({ how }) => how)).not.toContain('full')
    }
    await Promise.all(killed.map((server) => server.start()))
    if (killed.some(({ kind }) => kind === 'replica')) {
      await until('newer epoch', async () => (await cluster.view()).state.epoch > epoch)
    }
    await cluster.whole()
  }
  await load.finish()
}

test('no write is lost or applied twice when the primary is killed repeatedly', async () => {
  await killRounds('primary killed', rounds(5, 20), async () => [await cluster.primary()])
}, 360_000)

test('no write is lost or applied twice when a backup is killed', async () => {
  await killRounds('backup killed', rounds(2, 10), async () => [(await cluster.members()).at(-1)!])
})

test('no read fails when the config leader is killed', async () => {
  await killRounds('config leader killed', rounds(2, 10), async () => [await cluster.leader()])
})

test('no write is lost or applied twice when the primary and the config leader are killed together', async () => {
  await killRounds('primary and config leader killed', rounds(2, 10), async () => [
    await cluster.primary(),
    await cluster.leader(),
  ])
})

test('no write is lost when all servers are killed and restarted', async () => {
  const load = new Load(db, 'all killed', WRITERS, readers)
  await load.moreWrites()
  await Promise.all(cluster.processes.map((server) => server.kill()))
  await Promise.all(cluster.processes.map((server) => server.start()))
  await load.moreWrites()
  await cluster.whole()
  await load.finish()
  expect(load.unknown).toBe(0)
})
