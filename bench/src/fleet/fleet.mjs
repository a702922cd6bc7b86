// Starts a system, and spreads a fleet over client processes that run workload.mjs.
import { commandOf, entryOf } from '../harness/builds.ts'
import { startCoppice } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
import { startClient } from '../harness/processes.ts'

/** With more, the reconnections after a fault would queue in the clients' own event loop. */
const CLIENTS_PER_PROCESS = 2_500

/** The clients use gRPC unless they are `native`. The old parts come from the built clone of an earlier release. */
export const SYSTEMS = {
  etcd: {},
  grpc: {},
  native: { native: true },
  suspend: { native: true, suspend: true },
  'old-clients': { native: true, oldClients: true },
  'old-release': { native: true, oldClients: true, oldServers: true },
  'old-grpc': { oldServers: true },
}

/** Resolves with the system, and the `access` with which its clients connect. */
export async function startSystem(atEnd, name, { tls = false, spares, release }) {
  const { native, suspend, oldClients, oldServers } = SYSTEMS[name]
  if ((oldClients || oldServers) && release === '') throw new Error(`${name} needs --release DIR`)
  const system = await (name === 'etcd'
    ? startEtcd(atEnd, { tls })
    : startCoppice(atEnd, { tls, spares, command: commandOf(oldServers && release) }))
  const { addresses, token } = system
  const library = entryOf('index', oldClients && release)
  return { ...system, access: native ? { url: system.url(), token, suspend, library } : { addresses, tls, token } }
}

/** The publisher and the killed clients connect with `otherAccess`. */
export async function startFleet(atEnd, access, clients, otherAccess = access) {
  const processes = Math.ceil(clients / CLIENTS_PER_PROCESS)
  const start = async (ids, role) => {
    const client = startClient(atEnd, import.meta.resolve('./workload.mjs'))
    await client.ask('connect', role === 'member' ? access : otherAccess, ids, role)
    return client
  }
  const ids = Array.from({ length: clients }, (_, i) => i + 1)
  const publisher = await start([clients + 1], 'publisher')
  const shares = Array.from({ length: processes }, (_, i) => ids.filter((id) => id % processes === i))
  const children = await Promise.all(shares.map((share) => start(share, 'member')))
  return {
    processes,
    /** Resolves with the results of all processes, concatenated. */
    all: async (...command) => (await Promise.all(children.map(({ ask }) => ask(...command)))).flat(),
    /** One further client, whose process the fleet does not delay. */
    publisher: publisher.ask,
    /** Connects further clients, and kills their process. */
    async addKilled(count) {
      const child = await start(
        Array.from({ length: count }, (_, i) => clients + 2 + i),
        'killed',
      )
      await child.kill()
    },
  }
}
