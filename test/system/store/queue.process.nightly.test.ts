// A queue on real servers, at full size.
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { until } from '../../kit/index.mjs'
import { expectExactBalance } from '../support/queue-load.ts'

test('10,000 jobs each add to a balance exactly once, through repeated faults', { timeout: 900_000 }, () =>
  expectExactBalance(10_008, 2),
)

test('four workers never exceed their rate, also when the primary is killed', { timeout: 300_000 }, async () => {
  const cluster = await Cluster.start({ configServers: 1, replicas: 3 })
  onTestFinished(() => cluster.stop())
  const queue = (await cluster.connect({ timeout: '2m' })).queue('api')
  await queue.limit({ rate: { max: 50, per: '1s' } })
  await Promise.all(Array.from({ length: 1_000 }, (_, i) => queue.enqueue(i)))
  const starts: number[] = []
  for (let i = 0; i < 4; i++)
    (await cluster.connect()).queue('api').work(() => starts.push(performance.now()), { concurrency: 20 })
  await until('a third of the jobs', () => starts.length > 300, 120_000)
  await (await cluster.primary()).kill()
  await queue.idle()
  expect([starts.length, starts.filter((at, i) => i >= 50 && at - starts[i - 50]! < 1_000)]).toEqual([1_000, []])
})
