// The connections and questions with which a fleet of clerks reacts to a failure, in simulated time (PROTOCOL K2).
import { expect, test, vi } from 'vitest'
import { bytesOf, FakeCluster } from '../../unit/clerk/support/fake-cluster.js'

const CLIENTS = 60

/** Starts clerks that only renew a lease, and lets them become quiet. */
async function startFleet(ttlMs = 10_000) {
  const cluster = new FakeCluster()
  const { time, network } = cluster
  const failures: unknown[] = []
  const clerks = Array.from({ length: CLIENTS }, (_, i) => {
    const clerk = cluster.newClerk()
    const renew = () => {
      time.clock.after(ttlMs / 3, renew)
      clerk
        .submit(bytesOf('r'), { renewal: true, periodic: true, timeoutMs: (2 * ttlMs) / 3 })
        .catch((error) => failures.push(error))
    }
    time.clock.after((i * ttlMs) / 3 / CLIENTS, renew)
    return clerk
  })
  await time.run(3_000 + 3 * ttlMs)
  network.dials.length = cluster.received.length = 0
  const failOver = async () => {
    cluster.killPrimary()
    await time.run(300)
    cluster.elect(['r2', 'r3'])
  }
  return { cluster, time, network, clerks, failures, failOver }
}

test('a failover costs a quiet client about one question, and seldom a connection', async () => {
  const { cluster, time, network, failures, failOver } = await startFleet()
  await failOver()
  await time.run(10_000)
  expect(failures).toEqual([])
  expect(cluster.receivedOf('getConfig').length).toBeLessThan(1.3 * CLIENTS)
  expect(network.dials.length).toBeLessThan(0.2 * CLIENTS)
})

test('quiet clients spread their connections to a member that has returned', async () => {
  const { cluster, time, network, failOver } = await startFleet()
  await failOver()
  await time.run(5_000)
  network.dials.length = 0
  cluster.startReplica('r1')
  cluster.elect(['r2', 'r3', 'r1'])
  await time.run(5_000)
  expect(network.dials.length).toBeLessThan(CLIENTS / 3)
  await time.run(20_000)
  expect(network.dials).toEqual(Array(CLIENTS).fill('r1:1'))
})

test.each([1_500, 10_000])('a lease of %i ms survives a new primary to which no client is connected', async (ttlMs) => {
  const { cluster, time, failures } = await startFleet(ttlMs)
  cluster.killPrimary()
  await time.run(300)
  cluster.elect(['r4', 'r2'])
  await time.run(ttlMs)
  expect(failures).toEqual([])
})

test.each([
  [450, ['r1']],
  [4_500, ['r1']],
  [10_000, ['r1', 'r2', 'r3']],
])('leases of %i ms survive a reset of the connections to %j', async (ttlMs, ids) => {
  const { cluster, time, network, failures } = await startFleet(ttlMs)
  for (const id of ids) {
    network.kill(`${id}:1`)
    cluster.startReplica(id)
  }
  await time.run(2 * ttlMs)
  expect(failures).toEqual([])
})

test("the application's call makes a quiet client find the new primary at once", async () => {
  const { time, clerks, failOver } = await startFleet()
  await failOver()
  const replies = await time.until(Promise.all(clerks.map((clerk) => clerk.submit(bytesOf('a')))), 50)
  expect(replies).toHaveLength(CLIENTS)
})

test('a client stops asking for the configuration when its watch has moved to another member', async () => {
  const cluster = new FakeCluster()
  const clerk = cluster.newClerk()
  await cluster.time.run(500)
  let requests = 0
  cluster.onWatch = (_, link, message) => {
    if (message.kind !== 'watch') return
    const { watchId } = message
    const changes = { buffer: new Uint8Array(), start: 0, end: 0 }
    if (requests++ === 0) link.reply({ kind: 'watchEnd', watchId, epoch: 1, reason: 'moved', floor: 0 })
    else link.reply({ kind: 'changes', watchId, epoch: 1, next: 1, changes })
  }
  clerk.watch({ stream: 0, exact: false, topic: bytesOf('a'), from: 1 }, { changes: vi.fn(), end: vi.fn() })
  await cluster.time.run(2_000)
  expect(requests).toBe(2)
  cluster.received.length = 0
  await cluster.time.run(10_000)
  expect(cluster.received).toEqual([])
})

test('a client seldom polls and does not dial again while its own process has not begun to connect', async () => {
  const { cluster, time, network } = await startFleet(30_000)
  cluster.killPrimary()
  network.queued.add('r4:1')
  cluster.elect(['r4', 'r2'])
  await time.run(12_000)
  network.dials.length = cluster.received.length = 0
  await time.run(6_000)
  expect(network.dials).toEqual([])
  expect(cluster.received.length).toBeLessThanOrEqual(3 * CLIENTS)
})

test('a quiet client does not turn to the config servers when its connection leaves a long queue', async () => {
  const { cluster, time, network } = await startFleet(60_000)
  cluster.killPrimary()
  network.queued.add('r4:1')
  network.silent.add('r4:1')
  cluster.elect(['r4', 'r2', 'r3'])
  await time.run(18_000)
  network.dials.length = 0
  network.queued.clear()
  await time.run(1_200)
  expect(network.dials.filter((address) => address !== 'r4:1')).toEqual([])
})

test.each([
  ['first', 2_500],
  ['second', 500],
])('a client whose %s connection to the primary is queued finds its successor within %i ms', async (which, ms) => {
  const cluster = new FakeCluster()
  const { time, network } = cluster
  const clerk = cluster.newClerk()
  if (which === 'second') await time.run(500)
  network.queued.add('r1:1')
  network.silent.add('r1:1')
  cluster.killPrimary()
  const reply = vi.fn()
  void clerk.submit(bytesOf('a')).then(reply)
  await time.run(1_000)
  cluster.elect(['r2', 'r3'])
  await time.run(ms)
  expect(reply).toHaveBeenCalledOnce()
})

test('a new client dials no second config server while its own process has not begun to connect to the first', async () => {
  const cluster = new FakeCluster()
  vi.spyOn(cluster.network.queued, 'has').mockReturnValue(true)
  cluster.newClerk()
  await cluster.time.run(5_000)
  expect(cluster.network.dials).toHaveLength(1)
})

test('a stall of its own process does not make a client give up a connection attempt', async () => {
  const cluster = new FakeCluster()
  const { time, network } = cluster
  network.silent.add('r1:1')
  const clerk = cluster.newClerk()
  const call = expect(clerk.submit(bytesOf('a'), { timeoutMs: 60_000 })).rejects.toMatchObject({ code: 'CLOSED' })
  const dials = () => network.dials.filter((address) => address === 'r1:1').length
  await time.run(500)
  time.now += 5_000
  await time.run(1_500)
  expect(dials()).toBe(1)
  await time.run(2_000)
  expect(dials()).toBe(2)
  await Promise.all([clerk.close(), call])
})
