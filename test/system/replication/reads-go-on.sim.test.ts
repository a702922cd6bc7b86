// Reads go on while a member is replaced: nobody waits for long, whichever member answered them before.
import { expect, test } from 'vitest'
import { nodeBytes, nodeText } from '@coppice/runtime'
import { Db } from '@coppice/vkv/core'
import { runSeed } from '@coppice/sim'
import type { RunOptions } from '@coppice/sim'

const AT_MS = 3_000
const READERS = 12
/** In simulated time, as all of it. */
const MAX_MS = 40

type Cluster = Parameters<NonNullable<RunOptions['scenario']>>[0]

function membersOf({ oracle, replicas }: Cluster) {
  return oracle.registers.newest!.members.map((id) => replicas.find((each) => each.id === id)!)
}

const CHANGES: Record<string, (cluster: Cluster) => void> = {
  'an operator replaces a backup': (cluster) => {
    const members = membersOf(cluster)
    const spare = cluster.replicas.find((each) => !members.includes(each))!
    cluster.requestReconfiguration([...members.slice(0, 2), spare])
  },
  'an operator hands over': (cluster) => {
    const [first, second, third] = membersOf(cluster)
    cluster.requestReconfiguration([second!, first!, third!])
  },
  'a backup is killed': (cluster) => membersOf(cluster)[2]!.crash(),
  'the primary is killed': (cluster) => membersOf(cluster)[0]!.crash(),
}

test.each(Object.keys(CHANGES))('reads continue while %s', async (change) => {
  const tookMs: number[] = []
  const scenario: RunOptions['scenario'] = (cluster, _nemesis, workload) => {
    const { kernel, network } = cluster
    network.latency = () => 0.2
    kernel.at(AT_MS, () => CHANGES[change]!(cluster))
    kernel.at(AT_MS - 300, () => {
      for (let i = 0; i < READERS; i++) {
        const { host, clerk } = workload.tasks.connect(`reader${i}`)
        workload.tasks.run(host, async () => {
          const db = new Db(clerk, { text: nodeText })
          await db.kv.put(`key ${i}`, 'value')
          while (kernel.now < AT_MS + 1_500) {
            const begunAt = kernel.now
            expect(await db.kv.get(`key ${i}`)).toBe('value')
            if (begunAt > AT_MS) tookMs.push(kernel.now - begunAt)
            await host.sleep(2)
          }
          await db.close()
        })
      }
    })
  }
  const plan = { clients: 0, spares: 1, wanted: 3, healMs: AT_MS + 1_600, fifo: true, endsHeard: true }
  const result = await runSeed(1, { ports: { bytes: nodeBytes, text: nodeText }, scenario, plan })
  expect(result.violation).toBeUndefined()
  expect(result.epochs).toBeGreaterThan(1)
  expect(tookMs.length).toBeGreaterThan(READERS * 100)
  expect(Math.max(...tookMs)).toBeLessThan(MAX_MS)
})
