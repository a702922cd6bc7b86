// Each load gets a client of each host, the leader's first, and runs for `ms`. It resolves with a latency in ms.
import { randomBytes, randomInt } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { median } from '../base/stats.ts'
import { millisOf, together } from '../base/calls.mjs'
import { GrpcClient } from '../base/grpc.mjs'
import { decode } from '../fleet/grpc-client.mjs'

const KEYS = 10_000
const VALUE_BYTES = 200
const LEASE_SECONDS = 600
const PROBE_EVERY_MS = 20
const PROBE_TIMEOUT_MS = 1_000
const LONGEST_PAUSE_MS = 60_000
const NOISE = randomBytes(8_000_000)

const someKey = () => `key/${randomInt(KEYS)}`
const valueOf = (bytes) => NOISE.subarray(randomInt(NOISE.length - bytes)).subarray(0, bytes)
const put = (client, key = someKey(), value = valueOf(VALUE_BYTES)) => client.call('KV/Put', { 1: key, 2: value })

export const LONE_PUT = 'a lone put, at the leader'

export const LOADS = {
  [LONE_PUT]: ([leader], ms) => closedLoop(ms, 1, () => put(leader)),
  'a lone put, at a follower': ([, follower], ms) => closedLoop(ms, 1, () => put(follower)),
  '300 puts/s, at the leader': ([leader], ms) => openLoop(ms, 300, () => put(leader)),
  '300 puts/s, at a follower': ([, follower], ms) => openLoop(ms, 300, () => put(follower)),
  '12 busy writers': busyWriters(12),
  '192 busy writers': busyWriters(192),
  'a get at a follower, under writes': readsUnderWrites(100, () => ({ 1: someKey() })),
  'a list at a follower, under writes': readsUnderWrites(50, () => ({ 1: 'key/10', 2: 'key/11' })),
  'put to event at a follower, 300/s': putToEvent,
  'lock and unlock, 3 contenders': contendedLock,
  'a put of 1 MB, at a follower': ([, follower], ms) => openLoop(ms, 3, () => put(follower, 'large', valueOf(1e6))),
}

/** The third host is far away. Instead of a time, `fill` gets a number of MiB, and `probe` the number of a host. */
const STANDBY_LOADS = {
  fill: ([leader], mib) => fill(leader, mib),
  lag: ([leader, , far], ms) => putToEvent([leader, far], ms),
  staleGet: ([, , far], ms) => closedLoop(ms, 1, () => far.call('KV/Range', { 1: someKey(), 7: 1 })),
  longestPause: ([, follower], ms) => longestPause(follower, ms),
  probe: (clients, host) => millisOf(() => clients[host - 1].call('KV/Put', { 1: someKey() }, PROBE_TIMEOUT_MS)),
  isLearner: async ([, , far]) => Boolean((await far.call('Maintenance/Status', {}))[10]?.[0]),
}

const clientsByAddress = new Map()

/** Runs one load on a system. */
export function run({ addresses, credentials }, load, amount) {
  const hosts = addresses.map((address) =>
    clientsByAddress.getOrInsertComputed(address, () => new GrpcClient(address, credentials)),
  )
  return (LOADS[load] ?? STANDBY_LOADS[load])(hosts, amount)
}

async function fill(client, mib) {
  let left = 16 * mib
  await together(16, async () => {
    while (left > 0) await put(client, `filler/${left--}`, valueOf(64 * 1024))
  })
}

/**
 * The longest time without an acknowledged put, in `ms` and until the next acknowledgement. The puts overlap, because one
 * that a failure has caught may never end.
 */
async function longestPause(client, ms) {
  const times = [performance.now()]
  let failure
  while (times.at(-1) < times[0] + ms) {
    if (performance.now() > times.at(-1) + LONGEST_PAUSE_MS) throw new Error(`writes have stopped: ${failure?.message}`)
    client.call('KV/Put', { 1: someKey() }).then(
      () => times.push(performance.now()),
      (error) => (failure = error),
    )
    await sleep(PROBE_EVERY_MS)
  }
  return Math.max(...times.slice(1).map((time, i) => time - times[i]))
}

function busyWriters(callers) {
  return (clients, ms) => closedLoop(ms, callers, (n) => put(clients[n % clients.length]))
}

function readsUnderWrites(perSecond, requestOf) {
  return async ([leader, follower], ms) => {
    const reads = openLoop(ms, perSecond, () => follower.call('KV/Range', requestOf()))
    const [latency] = await Promise.all([reads, openLoop(ms, 100, () => put(leader))])
    return latency
  }
}

/** Each value is the time of its put, and the last one is a word. */
async function putToEvent([leader, follower], ms) {
  const delays = []
  const watch = new EventEmitter()
  const watching = follower.watch({ 1: 'watched' }, (events) => {
    watch.emit('response')
    const values = events.map((event) => String(decode(decode(event)[2][0])[5][0]))
    for (const value of values) if (value !== 'end') delays.push(performance.now() - Number(value))
    return values.includes('end') && delays.length > 0
  })
  const write = async () => {
    await once(watch, 'response')
    await openLoop(ms, 300, () => put(leader, 'watched', String(performance.now())))
    await put(leader, 'watched', 'end')
  }
  await Promise.all([watching, write()])
  return median(delays)
}

async function contendedLock(clients, ms) {
  const leases = clients.map(() => randomInt(1, 2 ** 40))
  await together(clients.length, (n) => clients[n].call('Lease/LeaseGrant', { 1: LEASE_SECONDS, 2: leases[n] }))
  return closedLoop(ms, clients.length, async (n) => {
    const held = await clients[n].call('Lock/Lock', { 1: 'lock', 2: leases[n] })
    await clients[n].call('Lock/Unlock', { 1: held[2][0] })
  })
}

/** Each caller waits for its previous call. Resolves with the mean latency. */
async function closedLoop(ms, callers, call) {
  const endsAt = performance.now() + ms
  const latencies = []
  await together(callers, async (n) => {
    while (performance.now() < endsAt) latencies.push(await millisOf(() => call(n)))
  })
  return latencies.reduce((sum, each) => sum + each) / latencies.length
}

/** The calls start at random times, independently of each other. Resolves with the median latency. */
async function openLoop(ms, perSecond, call) {
  const latencies = await together(Math.ceil((perSecond * ms) / 1_000), async () => {
    await sleep(randomInt(ms))
    return millisOf(call)
  })
  return median(latencies)
}
