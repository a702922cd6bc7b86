// `db.time()`: true time lies between its ends, `earliest` goes on through failovers, and nobody
// vouches where servers are too old to say.
import { startEmbedded, type EmbeddedCluster, type EmbeddedOptions } from '@coppice/embedded'
import { afterEach, expect, test } from 'vitest'

const open: EmbeddedCluster[] = []

async function started(options?: EmbeddedOptions): Promise<EmbeddedCluster> {
  const cluster = await startEmbedded(options)
  open.push(cluster)
  return cluster
}

afterEach(async () => {
  for (const cluster of open.splice(0)) await cluster.close()
})

test('on one host, the time lies between both bounds', async () => {
  const db = await (await started()).connect()
  for (let i = 0; i < 20; i++) {
    const asked = Date.now()
    const { earliest, latest } = await db.time()
    expect(latest).toBeGreaterThanOrEqual(asked)
    expect(earliest).toBeLessThanOrEqual(Date.now())
  }
})

test('the earliest bound of the time never decreases across a failover', async () => {
  const cluster = await started()
  const clients = [await cluster.connect(), await cluster.connect()]
  let before = 0
  const ask = async (): Promise<void> => {
    for (const db of clients) {
      const { earliest } = await db.time({ timeout: '30s' })
      expect(earliest).toBeGreaterThanOrEqual(before)
      before = earliest
    }
  }
  await ask()
  const { members } = await cluster.status()
  await cluster.crash(members[0]!)
  await ask()
  await ask()
})

test('db.time names invalid options', async () => {
  const db = await (await started()).connect()
  await expect(db.time({ timout: 5 } as never)).rejects.toThrow('timout')
})

test('a client that only asks for the time finds the new primary although the old one still runs', async () => {
  const cluster = await started({ replicas: 3 })
  const db = await cluster.connect()
  await db.kv.put('k', 'v')
  for (const primary of ['r2', 'r3']) {
    await cluster.handover(primary)
    expect((await db.time({ timeout: '20s' })).earliest).toBeGreaterThan(0)
  }
})
