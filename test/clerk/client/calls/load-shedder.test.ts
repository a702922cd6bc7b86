// What a clerk does when it has more calls than the cluster can answer (PROTOCOL 5 R9).
import type { Clerk } from '@coppice/clerk/core'
import type { CoppiceError } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { LoadShedder } from '../../../../packages/clerk/src/client/calls/load-shedder.ts'
import { FakeCluster, bytesOf, textOf } from '../../support/fake-cluster.ts'

const many = <T>(count: number, call: (i: number) => Promise<T>): Promise<T>[] =>
  Array.from({ length: count }, (_, i) => call(i))

async function connected(cluster: FakeCluster, options = {}): Promise<Clerk> {
  const clerk = cluster.newClerk(options)
  await cluster.time.until(clerk.submit(bytesOf('first')))
  cluster.received.length = 0
  return clerk
}

test('after a failover the clerk resends a burst gradually, and every write is applied once and in order', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.stuck = true
  const calls = many(1_000, (i) => clerk.submit(bytesOf(`op${i}`)))
  await cluster.time.run(10)
  cluster.killPrimary()
  cluster.elect(['r2', 'r3'])
  await cluster.time.run(500)
  expect(cluster.receivedOf('requests', 'r2').map(({ count }) => count)).toEqual([64])
  cluster.stuck = false
  cluster.commitAll()
  const replies = await cluster.time.until(Promise.all(calls))
  expect(replies.map((reply) => textOf(reply).split(':')[1])).toEqual(calls.map((_, i) => `op${i}`))
  expect(cluster.primaryModel.executed.length).toBe(1_001)
  await clerk.close()
})

test.each([true, false])('a renewal does not wait behind the writes of its clerk (ordered: %s)', async (ordered) => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster, { maxInFlight: 1, ordered })
  const others = many(200, (i) => clerk.submit(bytesOf(`op${i}`), { ordered: i % 2 === 0 }))
  await cluster.time.until(clerk.submit(bytesOf('renewal'), { renewal: true }))
  expect(clerk.counts.queued).toBeGreaterThan(190)
  await cluster.time.until(Promise.all(others))
  await clerk.close()
})

/** With one call in flight, the fake cluster answers a few hundred calls a second. */
const SLOW = { maxInFlight: 1, timeoutMs: 3_000 }

test.each(['submit', 'read'] as const)(
  'a lasting overload of %s calls is shed, and ends with the load',
  async (kind) => {
    const cluster = new FakeCluster()
    const clerk = await connected(cluster, SLOW)
    const errors: CoppiceError[] = []
    for (let round = 0; round < 20; round++) {
      for (const call of many(500, () => clerk[kind](bytesOf('op')))) call.catch((error) => errors.push(error))
      await cluster.time.run(100)
    }
    await cluster.time.run(500)
    expect(clerk.counts.open).toBe(0)
    const kinds = new Set(errors.map(({ code, outcome, retryable }) => `${code} ${outcome} ${retryable}`))
    expect([...kinds]).toEqual(['OVERLOADED not-applied true'])
    // Shed calls get no stack trace, but the program's own errors still do.
    expect(errors[0]!.stack).not.toContain('    at ')
    expect(new Error('other').stack).toContain('    at ')
    await clerk.close()
  },
)

test('a burst that can finish in time is not shed, nor are the calls behind it', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster, SLOW)
  const calls = many(500, () => clerk.submit(bytesOf('op')))
  for (let round = 0; round < 20; round++) {
    calls.push(clerk.submit(bytesOf('later')))
    await cluster.time.run(100)
  }
  expect((await cluster.time.until(Promise.all(calls))).length).toBe(520)
  await clerk.close()
})

test('calls that pile up during an outage are not shed', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.stuck = true
  const calls: Promise<Uint8Array>[] = []
  for (let round = 0; round < 40; round++) {
    calls.push(...many(50, () => clerk.submit(bytesOf('op'))))
    await cluster.time.run(200)
  }
  cluster.stuck = false
  cluster.commitAll()
  expect((await cluster.time.until(Promise.all(calls))).length).toBe(2_000)
  await clerk.close()
})

test('a clerk limits the latency of its calls only while it makes far more calls than are answered', () => {
  const shedder = new LoadShedder([], () => expect.unreachable())
  const targetAfter = (now: number, calls: number, answers: number): number => {
    Object.assign(shedder, { calls, answers }).tick(now)
    return shedder.targetOf(5)
  }
  expect(targetAfter(500, 256, 200)).toBe(Infinity)
  expect(targetAfter(1_000, 100_000, 200)).toBe(105)
  expect(targetAfter(1_500, 0, 200)).toBe(Infinity)
})

test('the renewals of a fleet are neither throttled nor shed when the group becomes slow', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  const errors: string[] = []
  for (let round = 0; round < 60; round++) {
    if (round === 5) cluster.network.delays = () => [300]
    for (const call of many(100, () => clerk.submit(bytesOf('r'), { renewal: true })))
      call.catch(({ code }: CoppiceError) => errors.push(code))
    await cluster.time.run(100)
  }
  await cluster.time.run(2_000)
  expect([...new Set(errors), clerk.counts.open]).toEqual([0])
  await clerk.close()
})
