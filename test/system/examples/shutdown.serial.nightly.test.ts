// A service that follows the manual, through twenty deployments and twenty failovers.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../kit/cluster.ts'
import { examplesOf, relocated } from '../support/readme.ts'
import { ORDER, takeSigterms } from '../support/sigterms.ts'

const ROOT = join(import.meta.dirname, '../../..')

async function startCluster(): Promise<Cluster> {
  const cluster = await Cluster.start({ replicas: 3 })
  onTestFinished(() => cluster.stop())
  return cluster
}

/** Runs the manual's HTTP server, with slower work and without the SIGTERM that it sends to itself. */
async function checkShutdowns(count: number): Promise<void> {
  const cluster = await startCluster()
  const { code } = examplesOf(join(ROOT, 'docs/guide/services.md'), 'services').find(({ code }) =>
    code.includes('createServer'),
  )!
  let program = await relocated(code, cluster.addresses)
  for (const [from, to] of [
    ["'coppice'", "'@coppice/vkv'"],
    ["(lock) => lock.kv.increment('orders/placed')", ORDER],
    ['async function answer(request) {', "$& console.log('accepted')"],
    ['for await (', 'console.log(`port ${server.address().port}`)\n$&'],
    ["process.kill(process.pid, 'SIGTERM')", ''],
  ] as const) {
    expect(program).toContain(from)
    program = program.replace(from, to)
  }
  await takeSigterms(program, ROOT, await cluster.connect(), count)
}

/** Kills the primary under the calls of a busy and of an occasional client, both with `failFast`. */
async function checkFailovers(count: number): Promise<void> {
  const cluster = await startCluster()
  const connect = () => cluster.connect({ failFast: true, timeout: '60s' })
  const [busy, occasional] = [await connect(), await connect()]
  const failures: unknown[] = []
  let [isOver, written] = [false, 0]
  const repeat = async (pauseMs: number, call: () => Promise<unknown>) => {
    for (; !isOver; await sleep(pauseMs)) await call().catch((error: unknown) => failures.push(error))
  }
  const order = () => busy.withLock('orders', { ttl: '1m' }, ({ kv }) => kv.increment('orders'))
  const callers = [
    repeat(10, () => busy.kv.increment('count').then(() => written++)),
    repeat(10, () => busy.kv.get('count')),
    repeat(10, order),
    repeat(10, order),
    repeat(2_500, () => occasional.kv.put('occasional', 'v')),
  ]
  for (let kills = 0; kills < count; kills++) {
    const primary = await cluster.primary()
    await primary.kill()
    const before = written
    await expect.poll(() => written, { timeout: 60_000 }).toBeGreaterThan(before + 2)
    await primary.start()
    await cluster.whole()
  }
  isOver = true
  await Promise.all(callers)
  expect([failures, await busy.kv.get('count')]).toEqual([[], String(written)])
}

const LONG = { timeout: 600_000 }

test('twenty SIGTERMs under load fail no request and cut off no work', LONG, () => checkShutdowns(20))

test('twenty kills of the primary fail no call with failFast', LONG, () => checkFailovers(20))
