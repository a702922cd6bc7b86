// Requests of one clerk: pipelining, windows, order after a failover, the two sessions.
import { FRAGMENT_BYTES, MAX_RUN_REQUESTS } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { FakeCluster, bytesOf, errorOf, textOf } from '../../support/fake-cluster.ts'

async function connected(cluster: FakeCluster, options = {}) {
  const clerk = cluster.newClerk(options)
  await cluster.time.until(clerk.submit(bytesOf('first')))
  cluster.received.length = 0
  return clerk
}

test('the writes of one turn travel in one frame', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  const calls = Array.from({ length: 500 }, (_, i) => clerk.submit(bytesOf(`op${i}`)))
  const replies = await cluster.time.until(Promise.all(calls))
  const frames = cluster.receivedOf('requests')
  expect(frames.length).toBe(1)
  expect(frames[0]!.count).toBe(500)
  expect(replies.map((r) => textOf(r).split(':')[1])).toEqual(Array.from({ length: 500 }, (_, i) => `op${i}`))
  expect(cluster.primaryModel.executed.length).toBe(501)
  await clerk.close()
})

test('a run of writes is bounded in requests and in bytes', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster, { maxInFlight: 4_096 })
  const calls = Array.from({ length: 3_000 }, (_, i) => clerk.submit(bytesOf(`n${i}`)))
  const large = Array.from({ length: 20 }, () => clerk.submit(new Uint8Array(60_000)))
  await cluster.time.until(Promise.all([...calls, ...large]))
  for (const frame of cluster.receivedOf('requests')) {
    expect(frame.count).toBeLessThanOrEqual(MAX_RUN_REQUESTS)
    expect(frame.ops.end - frame.ops.start + 64).toBeLessThanOrEqual(FRAGMENT_BYTES)
  }
  await clerk.close()
})

test('a call beyond maxInFlight waits and does not throw', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster, { maxInFlight: 10 })
  cluster.stuck = true
  const calls = Array.from({ length: 25 }, (_, i) => clerk.submit(bytesOf(`op${i}`)))
  await cluster.time.run(50)
  expect(cluster.primaryModel.executed.length).toBe(11)
  expect(clerk.counts).toMatchObject({ queued: 15, incomplete: 10 })
  cluster.stuck = false
  cluster.commitAll()
  await cluster.time.until(Promise.all(calls))
  expect(cluster.primaryModel.executed.slice(1)).toEqual(Array.from({ length: 25 }, (_, i) => `op${i}`))
  await clerk.close()
})

test('a write beyond maxInFlightBytes waits', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster, { maxInFlightBytes: 1_000 })
  cluster.stuck = true
  const calls = Array.from({ length: 3 }, () => clerk.submit(new Uint8Array(600)))
  await cluster.time.run(50)
  expect(clerk.counts).toMatchObject({ queued: 2, incomplete: 1 })
  cluster.stuck = false
  cluster.commitAll()
  await cluster.time.until(Promise.all(calls))
  await clerk.close()
})

test('after a failover, writes are resent in order under the same ids', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.stuck = true
  const calls: Promise<Uint8Array>[] = []
  for (let burst = 0; burst < 5; burst++) {
    for (let i = 0; i < 10; i++) calls.push(clerk.submit(bytesOf(`op${burst * 10 + i}`)))
    await cluster.time.run(1)
  }
  await cluster.time.run(20)
  const sent = cluster.receivedOf('requests', 'r1').flatMap((f) => ids(f))
  cluster.killPrimary(17)
  await cluster.time.run(300)
  cluster.stuck = false
  cluster.elect(['r2', 'r3', 'r4'])
  const replies = await cluster.time.until(Promise.all(calls))
  const resent = cluster.receivedOf('requests', 'r2').flatMap((f) => ids(f))
  expect(resent.slice(0, 50)).toEqual(sent)
  const all = Array.from({ length: 50 }, (_, i) => `op${i}`)
  expect(replies.map((r) => textOf(r).split(':')[1])).toEqual(all)
  expect(cluster.primaryModel.executed).toEqual(['first', ...all])
  await clerk.close()
})

test('a redirection is followed at once to the primary that it names', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.elect(['r2', 'r1', 'r3'])
  const began = cluster.time.now
  await cluster.time.until(clerk.submit(bytesOf('moved')))
  expect(cluster.receivedOf('requests', 'r2').length).toBe(1)
  expect(cluster.time.now - began).toBeLessThan(20)
  await cluster.time.run(2_000)
  expect(clerk.configuration?.epoch).toBe(2)
  await clerk.close()
})

test('the silence of a paused primary leads the clerk to the next one', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.network.silent.add('r1:1')
  const call = clerk.submit(bytesOf('waits'))
  await cluster.time.run(500)
  cluster.elect(['r2', 'r3', 'r4'])
  expect(textOf(await cluster.time.until(call, 4_000))).toMatch(/:waits$/)
  expect(cluster.primaryModel.executed).toEqual(['first', 'waits'])
  await clerk.close()
})

test('a lost frame is resent when the next one is refused as out of order', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  let lose = true
  cluster.network.delays = (message) => {
    if (message.kind !== 'requests' || !lose) return [1]
    lose = false
    return []
  }
  const first = clerk.submit(bytesOf('a'))
  await cluster.time.run(1)
  const second = clerk.submit(bytesOf('b'))
  const began = cluster.time.now
  await cluster.time.until(Promise.all([first, second]))
  expect(cluster.time.now - began).toBeLessThan(100)
  expect(cluster.primaryModel.executed).toEqual(['first', 'a', 'b'])
  await clerk.close()
})

test('a large unordered operation delays no small one', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  // A transfer that takes ten seconds.
  cluster.network.delays = (message) => [message.kind === 'requests' && message.ops.end > 1_000_000 ? 10_000 : 1]
  const bulk = clerk.submit(new Uint8Array(4_000_000), { timeoutMs: 60_000, ordered: false })
  await cluster.time.run(100)
  const began = cluster.time.now
  await cluster.time.until(clerk.submit(bytesOf('small')))
  expect(cluster.time.now - began).toBeLessThan(20)
  await cluster.time.until(bulk)
  const clerkIds = new Set(cluster.receivedOf('requests').map((f) => f.clerkId))
  expect(clerkIds.size).toBe(2)
  await clerk.close()
})

test('operations of every size share one session, in order', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.received.length = 0
  const sizes = [10, 2_000_000, 70_000, 10]
  await cluster.time.until(Promise.all(sizes.map((size, i) => clerk.submit(new Uint8Array(size).fill(97 + i)))))
  expect(cluster.primaryModel.executed.slice(-sizes.length).map((op) => op[0])).toEqual(['a', 'b', 'c', 'd'])
  const frames = cluster.receivedOf('requests')
  expect(new Set(frames.map((f) => f.clerkId)).size).toBe(1)
  // A small operation is not packed into a frame that has to be cut into fragments.
  expect(frames.map((f) => f.ops.end > FRAGMENT_BYTES)).toEqual([false, true, false])
  await clerk.close()
})

test('a clerk waits out an overload with growing pauses', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  const times: number[] = []
  cluster.refuse = (_, message) => {
    if (message.kind !== 'requests') return undefined
    times.push(cluster.time.now)
    return times.length <= 6 ? 'overloaded' : undefined
  }
  await cluster.time.until(Promise.all([clerk.submit(bytesOf('a')), clerk.submit(bytesOf('b'))]))
  const pauses = times.slice(1).map((t, i) => t - times[i]!)
  expect(pauses.length).toBe(6)
  expect(pauses[5]!).toBeGreaterThan(pauses[0]! * 3)
  expect(cluster.primaryModel.executed).toEqual(['first', 'a', 'b'])
  await clerk.close()
})

test('an invalid operation fails alone, and its id is skipped', async () => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  cluster.problemOf = (op) => (op === 'bad' ? 'invalid' : undefined)
  const calls = ['a', 'bad', 'b', 'bad', 'c'].map((op) => clerk.submit(bytesOf(op)))
  const results = await cluster.time.until(Promise.allSettled(calls))
  expect(results.map((r) => r.status)).toEqual(['fulfilled', 'rejected', 'fulfilled', 'rejected', 'fulfilled'])
  const error = await errorOf(calls[1]!)
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'not-applied', retryable: false })
  expect(cluster.primaryModel.executed).toEqual(['first', 'a', 'b', 'c'])
  await cluster.time.run(100)
  expect(clerk.counts.incomplete).toBe(0)
  await clerk.close()
})

test('a registration is repeated with the same nonce', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  let lost = 0
  cluster.network.delays = (message) => (message.kind === 'registered' && lost++ < 1 ? [] : [1])
  await cluster.time.until(clerk.submit(bytesOf('a')))
  const nonces = new Set(cluster.receivedOf('register').map((m) => String(m.nonce)))
  expect(cluster.receivedOf('register').length).toBeGreaterThan(1)
  expect(nonces.size).toBe(1)
  expect(cluster.primaryModel.clerks.size).toBe(1)
  await clerk.close()
})

test.each(['moved', 'overloaded'] as const)(
  'a large request follows without a timeout when the probe before it is refused as %s',
  async (reason) => {
    const cluster = new FakeCluster()
    const clerk = await connected(cluster)
    const refusals: Record<string, (typeof reason)[]> = { requests: ['moved'], register: [reason] }
    cluster.refuse = (_, { kind }) => refusals[kind]?.shift()
    const call = clerk.submit(new Uint8Array(100_000))
    // Large reads on the same link would postpone the timeout for as long as they last.
    await cluster.time.run(900)
    expect([cluster.receivedOf('register').length, cluster.primaryModel.executed.length]).toEqual([2, 2])
    await call
    await clerk.close()
  },
)

/** Lets large replies arrive on all links, at this rate. */
function download(cluster: FakeCluster, bytesPerSecond: number): void {
  for (const link of cluster.network.links) link.receivedBytes += bytesPerSecond / 20
  cluster.time.clock.after(50, () => download(cluster, bytesPerSecond))
}

test.each([
  ['a small write', 'requests', 10],
  ['a large write', 'requests', 1_000_000],
  ['the probe before a large write', 'register', 1_000_000],
])('%s that is lost is repeated although large replies keep arriving', async (_name, kind, bytes) => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  const refusals = kind === 'register' ? ['moved' as const] : []
  cluster.refuse = (_, message) => (message.kind === 'requests' ? refusals.shift() : undefined)
  let losses = 1
  cluster.network.delays = (message) => (message.kind === kind && losses-- > 0 ? [] : [1])
  download(cluster, 20_000_000)
  await cluster.time.until(clerk.submit(new Uint8Array(bytes)))
  expect([losses < 0, cluster.primaryModel.executed.length]).toEqual([true, 2])
  await clerk.close()
})

test.each([
  ['a large write is sent once', 1_000_000, 1],
  ['a small write is repeated ever more rarely', 10, 5],
])('on a slow link that is busy with large replies, %s, and the link stays open', async (_name, bytes, frames) => {
  const cluster = new FakeCluster()
  const clerk = await connected(cluster)
  const link = [...cluster.network.links].find(({ address }) => address === 'r1:1')!
  cluster.network.delays = ({ kind }) => [kind === 'replies' ? 50_000 : 1]
  download(cluster, 400_000)
  await cluster.time.until(clerk.submit(new Uint8Array(bytes), { timeoutMs: 60_000 }), 60_000)
  expect([cluster.receivedOf('requests').length, link.open]).toEqual([frames, true])
  await clerk.close()
})

function ids(frame: { firstRequestId: number; count: number }): number[] {
  return Array.from({ length: frame.count }, (_, i) => frame.firstRequestId + i)
}
