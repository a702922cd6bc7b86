// The connections and questions with which a fleet of clerks reacts to a failure, in simulated time (PROTOCOL K2).
import { writeU32 } from '@coppice/protocol'
import { expect, test, vi } from 'vitest'
import { bytesOf, FakeCluster } from '../../clerk/support/fake-cluster.ts'

const CLIENTS = 60

/** Starts clerks that only renew a lease, and lets them become quiet. */
async function startFleet(ttlMs = 10_000, isCrowded?: () => boolean, suspends = false) {
  const cluster = new FakeCluster()
  const { time, network } = cluster
  const failures: unknown[] = []
  const clerks = Array.from({ length: CLIENTS }, (_, i) => {
    const clerk = cluster.newClerk({}, undefined, isCrowded)
    const renew = () => {
      time.clock.after(ttlMs / 3, renew)
      clerk
        .submit(bytesOf('r'), { renewal: true, periodic: true, suspends, timeoutMs: (2 * ttlMs) / 3 })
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
  const linksTo = (id: string) => [...network.links].filter(({ address }) => address === `${id}:1`)
  return { linksTo, cluster, time, network, clerks, failures, failOver }
}

test('quiet clients hold one connection each, and spread over the members', async () => {
  const { network, linksTo } = await startFleet()
  expect(network.links.size).toBe(CLIENTS)
  for (const id of ['r1', 'r2', 'r3']) expect(linksTo(id).length).toBeGreaterThan(CLIENTS / 6)
})

test('only the clients of a failed member dial, and none dials it when it returns', async () => {
  const { cluster, time, network, failures, failOver, linksTo } = await startFleet()
  const displaced = linksTo('r1').length
  await failOver()
  await time.run(10_000)
  cluster.startReplica('r1')
  cluster.elect(['r2', 'r3', 'r1'])
  await time.run(30_000)
  expect(failures).toEqual([])
  expect(cluster.receivedOf('getConfig')).toEqual([])
  expect(network.dials).toHaveLength(displaced)
})

test('a quiet client moves to the member that its home names, after the delay that it was given', async () => {
  const cluster = new FakeCluster()
  const { time, network } = cluster
  cluster.newClerk()
  await time.run(5_000)
  network.dials.length = 0
  cluster.configuration = { ...cluster.configuration, version: 2, epoch: 2, members: ['r4'] }
  for (const link of network.links) {
    link.reply({ kind: 'attached', delayMs: 700 })
    link.reply({ kind: 'moveTo', member: 'r4' })
  }
  await time.run(600)
  expect(network.dials).toEqual([])
  await time.run(200)
  expect(network.dials).toEqual(['r4:1'])
})

test('an idle client finds the group after all its members were replaced by servers that it does not know', async () => {
  const cluster = new FakeCluster()
  const { time, network, configuration } = cluster
  cluster.newClerk()
  await time.run(5_000)
  cluster.startReplica('r5')
  const servers = [...configuration.servers, { id: 'r5', storeId: 's-r5', address: 'r5:1' }]
  cluster.configuration = { ...configuration, version: 2, epoch: 2, members: ['r5'], servers }
  for (const link of network.links) link.reply({ kind: 'moveTo', member: 'r5' })
  await time.run(10_000)
  expect([...network.links].map(({ address }) => address)).toEqual(['r5:1'])
})

test.each([4_500, 10_000])('leases of %i ms survive when two of three members are unreachable', async (ttlMs) => {
  const { time, network, failures } = await startFleet(ttlMs)
  network.silent.add('r2:1').add('r3:1')
  await time.run(3 * ttlMs)
  expect(failures).toEqual([])
})

test('occasional reads need no further connection, and occasional writes share one to the primary', async () => {
  const { time, network, clerks, linksTo } = await startFleet()
  const atBackups = CLIENTS - linksTo('r1').length
  for (const call of ['read', 'submit'] as const) {
    for (let i = 0; i < 20; i++) {
      await time.until(Promise.all(clerks.map((clerk) => clerk[call](bytesOf('a')))), 50)
      await time.run(5_000)
    }
    expect(network.dials).toEqual(Array(call === 'read' ? 0 : atBackups).fill('r1:1'))
  }
  await time.run(25_000)
  expect(network.links.size).toBe(CLIENTS)
})

test('a busy client connects to all members, and to one when it is quiet again', async () => {
  const { time, network, clerks } = await startFleet()
  for (let i = 0; i < 20; i++) await time.until(clerks[0]!.submit(bytesOf('a')), 50)
  expect(network.links.size).toBe(CLIENTS + 2)
  await time.run(5_000)
  expect(network.links.size).toBe(CLIENTS)
})

test('the write of a quiet client finds the successor of a frozen primary within a tick', async () => {
  const { cluster, time, network, clerks } = await startFleet()
  network.silent.add('r1:1')
  const replies = Promise.all(clerks.map((clerk) => clerk.submit(bytesOf('a'))))
  await time.run(500)
  cluster.elect(['r2', 'r3'])
  expect(await time.until(replies, 140)).toHaveLength(CLIENTS)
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
  expect(cluster.received.map(({ message }) => message.kind)).toEqual(['attach'])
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

test('clients whose calls keep being slow dial each member once, and return to one connection afterwards', async () => {
  const { time, network, clerks } = await startFleet()
  const getEveryFiveSeconds = async (rounds: number, waitMs: number) => {
    for (let i = 0; i < rounds; i++) {
      network.delays = (_, toServer) => [toServer ? 1 : waitMs]
      await time.until(Promise.all(clerks.map((clerk) => clerk.read(bytesOf('a')))), 1_000)
      await time.run(5_000)
    }
  }
  await getEveryFiveSeconds(12, 400)
  expect(network.dials.filter((address) => address.startsWith('r'))).toHaveLength(2 * CLIENTS)
  await getEveryFiveSeconds(6, 1)
  expect(network.links.size).toBe(CLIENTS)
})

test('a write dials no further server while its connection to the primary is queued in its own process', async () => {
  const { time, network, clerks, linksTo } = await startFleet()
  const atBackups = CLIENTS - linksTo('r1').length
  network.queued.add('r1:1')
  for (const clerk of clerks) void clerk.submit(bytesOf('a'))
  await time.run(3_000)
  expect(network.dials).toEqual(Array(atBackups).fill('r1:1'))
})

test('a client that leaves a stopping home during a call has one connection again when it is quiet', async () => {
  const { time, network, clerks } = await startFleet()
  const reads = Promise.all(clerks.map((clerk) => clerk.read(bytesOf('a'))))
  for (const link of network.links) link.reply({ kind: 'moveTo', member: 'r2' })
  await time.until(reads, 50)
  await time.run(5_000)
  expect(network.links.size).toBe(CLIENTS)
})

test('a busy client keeps its connections for 20 s after a slow call', async () => {
  const { time, network, clerks } = await startFleet()
  for (let i = 0; i < 20; i++) await time.until(clerks[0]!.read(bytesOf('a')), 50)
  network.delays = (_, toServer) => [toServer ? 1 : 400]
  await time.until(clerks[0]!.read(bytesOf('a')), 1_000)
  network.delays = () => [1]
  await time.run(15_000)
  expect(network.links.size).toBe(CLIENTS + 2)
  await time.run(10_000)
  expect(network.links.size).toBe(CLIENTS)
})

test('a quiet client keeps its place in the queue of a slow new home until its renewal is at risk', async () => {
  const { time, network, linksTo } = await startFleet(30_000)
  const moved = linksTo('r3').length
  network.silent.add('r4:1')
  for (const link of linksTo('r3')) link.reply({ kind: 'moveTo', member: 'r4' })
  await time.run(6_000)
  expect(network.dials).toEqual(Array(moved).fill('r4:1'))
  expect(linksTo('r4').filter((link) => link.isPatient?.())).toHaveLength(moved)
})

test('a client with a short lease gives its new home only the usual time for the handshake', async () => {
  const { time, network, linksTo } = await startFleet(6_000)
  const moved = linksTo('r3').length
  network.silent.add('r4:1')
  for (const link of linksTo('r3')) link.reply({ kind: 'moveTo', member: 'r4' })
  await time.run(2_100)
  expect(linksTo('r4').map((link) => link.isPatient?.())).toEqual(Array(moved).fill(false))
})

test.each([500, 1_000])('a job with synchronous steps of %i ms keeps its leases when a backup freezes', async (ms) => {
  const { time, network, failures } = await startFleet()
  const work = async () => {
    for (const until = time.now + 20_000; time.now < until; time.now += ms) await time.settle()
  }
  await work()
  network.silent.add('r2:1')
  await work()
  expect(failures).toEqual([])
  await time.run(30_000)
  expect(network.links.size).toBe(CLIENTS)
})

test('a job that begins its synchronous steps as a backup freezes keeps its leases', async () => {
  const { time, network, failures } = await startFleet()
  network.silent.add('r2:1')
  for (let step = 0; step < 40; step++, time.now += 500) await time.settle()
  expect(failures).toEqual([])
})

test('the clients of a crowded process open no spare connections when it stalls', async () => {
  const { time, network } = await startFleet(10_000, () => true)
  for (let step = 0; step < 40; step++, time.now += 300) await time.settle()
  expect(network.dials).toEqual([])
})

test('holders that can be suspended wait for a slow group with at most two connections', async () => {
  const { cluster, time, network, failures } = await startFleet(10_000, undefined, true)
  cluster.stuck = true
  for (let second = 0; second < 20; second++) {
    await time.run(1_000)
    expect(network.links.size).toBeLessThanOrEqual(2 * CLIENTS)
  }
  expect(network.dials.filter((address) => !address.startsWith('r'))).toEqual([])
  cluster.stuck = false
  cluster.commitAll()
  await time.run(10_000)
  failures.length = 0
  await time.run(10_000)
  expect([failures, network.links.size]).toEqual([[], CLIENTS])
})

test('holders that can be suspended renew in time when two of three members are unreachable', async () => {
  const { time, network, failures, linksTo } = await startFleet(10_000, undefined, true)
  network.silent.add('r2:1').add('r3:1')
  await time.run(3_000)
  for (const link of [...linksTo('r2'), ...linksTo('r3')]) if (link.open) link.break('nothing received for 3 s')
  await time.run(30_000)
  expect(failures).toEqual([])
})

test('a client with a late renewal keeps its home until another member answers', async () => {
  const { cluster, time, network, failures, linksTo } = await startFleet()
  const links = linksTo('r1')
  network.queued.add('r2:1').add('r3:1')
  cluster.stuck = true
  await time.run(4_000)
  expect(network.dials.length).toBeGreaterThan(0)
  cluster.stuck = false
  cluster.commitAll()
  network.queued.clear()
  await time.run(10_000)
  expect(links.filter(({ closed }) => closed)).toEqual([])
  expect([failures, network.links.size]).toEqual([[], CLIENTS])
})

test.each([
  ['a busy watch resumes at a new home when the pending renewal is answered', 40_000, false],
  ['a busy watch resumes at a new home when the pending renewal has waited for a second', 40_000, true],
  ['a light watch resumes at a new home together with the pending renewal', 100, true],
])('%s', async (_, bytes, isStuck) => {
  const kinds = ['requests', 'watch']
  const cluster = new FakeCluster()
  const { time, network } = cluster
  const clerk = cluster.newClerk()
  let deliver!: (buffer: Uint8Array) => void
  cluster.onWatch = (_, link, message) => {
    if (message.kind !== 'watch') return
    const { watchId } = message
    deliver = (buffer) =>
      link.reply({ kind: 'changes', watchId, epoch: 1, next: 1, changes: { buffer, start: 0, end: buffer.length } })
    deliver(new Uint8Array())
  }
  clerk.watch({ stream: 0, exact: false, topic: bytesOf('a'), from: 1 }, { changes: vi.fn(), end: vi.fn() })
  await time.until(clerk.submit(bytesOf('a')))
  await time.run(30_000)
  // A change begins with its length.
  const change = new Uint8Array(bytes)
  writeU32(change, 0, bytes - 4)
  deliver(change)
  await time.run(100)
  cluster.stuck = true
  cluster.received.length = 0
  for (const link of network.links) link.break('connection reset')
  void clerk.submit(bytesOf('r'), { renewal: true, periodic: true, timeoutMs: 9_000 })
  const sent = () => kinds.filter((kind) => cluster.received.some(({ message }) => message.kind === kind))
  await time.run(800)
  expect(sent()).toEqual(bytes > 100 ? ['requests'] : kinds)
  if (!isStuck) cluster.commitAll()
  await time.run(isStuck ? 800 : 10)
  expect(sent()).toEqual(kinds)
})

test('a client reports that it is connected, reconnecting and closed', async () => {
  const cluster = new FakeCluster()
  const { time, network } = cluster
  const clerk = cluster.newClerk()
  const states = [clerk.state]
  clerk.onState((state) => states.push(state))
  await time.until(clerk.ready())
  expect(clerk.state).toBe('connected')
  await time.run(10_000)
  for (const id of cluster.configuration.members) network.kill(`${id}:1`)
  await time.run(10_000)
  cluster.startReplica('r2')
  await time.run(10_000)
  await clerk.close()
  expect(states).toEqual(['connecting', 'connected', 'reconnecting', 'connected', 'closed'])
})
