// A share of the fleet. Each client has a connection, a lease with one key, and a watch of a common prefix.
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { now } from '../base/calls.mjs'
import { jsonValues } from '../base/values.mjs'
import { grpcClient } from './grpc-client.mjs'
import { nativeClient } from './native-client.mjs'

const CONNECTING_AT_ONCE = 25
const OVERDUE_CALLS_PER_TURN = 50
const nextValue = jsonValues(1_000)

const clients = []
const latencies = []
const made = { renewals: 0, puts: 0, gets: 0 }
let published = 0
const stalls = monitorEventLoopDelay({ resolution: 100 })
stalls.enable()

const CALLS = {
  renewals: ({ api }) => api.renew(),
  puts: ({ api, id }) => api.put(`state/${id}`, String(nextValue())),
  gets: ({ api, id }) => api.get(`member/${id}`),
}

export async function connect(access, ids, role) {
  const connectOne = async (id) => {
    const client = { id, last: 0, revision: 0, isWrong: false }
    const onEvent = (value, revision) => {
      const [number, sentAt] = value.split(' ').map(Number)
      // A put that etcd's API has not answered is repeated, so a number may occur again in a later revision.
      client.isWrong ||= number > client.last + 1 || revision <= client.revision
      Object.assign(client, { last: Math.max(client.last, number), revision })
      latencies.push(now() - sentAt)
    }
    const { ttlSeconds = access.renews ? 10 : 3_600 } = access
    const member = { id, key: `${role}/${id}`, ttlSeconds, prefix: 'config/', onEvent }
    client.api = await (access.url === undefined ? grpcClient : nativeClient)(access, member)
    clients.push(client)
  }
  for (let at = 0; at < ids.length; at += CONNECTING_AT_ONCE)
    await Promise.all(ids.slice(at, at + CONNECTING_AT_ONCE).map(connectOne))
}

export async function calls(rates, seconds) {
  await Promise.all(rates.map(([name, rate]) => callAtRate(name, rate, seconds)))
}

export const publish = () => clients[0].api.put('config/a', `${++published} ${now()}`).then(() => published)
export const longestStallMs = () => stalls.max / 1e6
export const takeLatencies = () => latencies.splice(0)
export const countKeys = (role) => clients[0].api.count(`${role}/`)
export const lostLeases = async () =>
  (await Promise.all(clients.map(({ api }) => api.isHeld()))).filter((isHeld) => !isHeld)
export const wrongWatches = (changes) =>
  clients.filter(({ last, isWrong }) => isWrong || last !== changes).map(({ id }) => id)

/**
 * Makes calls at a fixed rate, whether or not the earlier ones are answered. The clients take turns. A process that has
 * fallen behind makes the overdue calls in batches, so that its clients still get to read and write their connections.
 */
async function callAtRate(name, rate, seconds) {
  const start = now()
  const running = []
  for (let i = 1; i <= rate * seconds; i++) {
    const at = now()
    running.push(CALLS[name](clients[made[name]++ % clients.length]).then(() => latencies.push(now() - at)))
    const leftMs = start + (i * 1_000) / rate - now()
    if (leftMs > 0) await sleep(leftMs)
    else if (i % OVERDUE_CALLS_PER_TURN === 0) await nextTurn()
  }
  await Promise.all(running)
}
