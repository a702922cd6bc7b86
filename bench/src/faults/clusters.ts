// Starts a cluster of Coppice or etcd whose processes are neither supervised nor restarted, with one client.
import { mkdirSync } from 'node:fs'
import { connect } from '../harness/sdk.ts'
import { kit } from '../base/kit.ts'
import { untilReady } from '../base/server-process.ts'
import type { AtEnd } from '../base/tool.ts'
import type { Network } from './network.ts'

/** A call that takes longer than this many ms counts as failed. */
export const TIMEOUT_MS = 5_000
export const VALUE = 'x'.repeat(100)

export interface Cluster {
  /** The pids of the primary or leader, and of a member through which the client does not write. */
  readonly primary: number
  readonly backup: number
  put(key: string): Promise<unknown>
  /** Reads a key. Successive calls are spread over the members. */
  get(key: string): Promise<unknown>
  /** The number of the current epoch or term. */
  epoch(): Promise<number>
}

function placementOf(parent: string, network: Network | undefined) {
  mkdirSync(parent, { recursive: true })
  return { parent, detached: true, forward: network?.forward.bind(network) }
}

/** Three config servers, three members and a spare. */
export async function coppiceUnderFaults(
  atEnd: AtEnd,
  dir: string,
  network: Network | undefined,
): Promise<Cluster & { readonly url: readonly string[] }> {
  const cluster = await (await kit()).Cluster.start(placementOf(dir, network))
  atEnd(() => cluster.stop())
  const config = cluster.addresses
  const db = await connect(config, { timeout: TIMEOUT_MS })
  atEnd(() => db.close())
  const members = await cluster.members()
  return {
    url: config,
    primary: members[0]!.pid,
    backup: members[1]!.pid,
    put: (key) => db.kv.put(key, VALUE),
    get: (key) => db.kv.get(key),
    epoch: async () => (await cluster.view()).state.epoch,
  }
}

interface EtcdStatus {
  readonly header: { readonly member_id: string }
  readonly leader?: string
  readonly raftTerm: string
}

/** Three members. The client writes through a follower, by etcd's JSON gateway. */
export async function etcdUnderFaults(atEnd: AtEnd, dir: string, network: Network | undefined): Promise<Cluster> {
  const { addresses, pids, close } = await (await kit()).startEtcd(3, placementOf(dir, network))
  atEnd(close)
  const members = pids().map((pid, i) => ({ pid, client: `http://${addresses[i]}` }))
  const statusOf = (client: string): Promise<EtcdStatus> =>
    post(client, 'maintenance/status', {}) as Promise<EtcdStatus>
  let leader = -1
  await untilReady('etcd', async () => {
    const all = await Promise.all(members.map(({ client }) => statusOf(client)))
    leader = all.findIndex(({ header, leader: id }) => header.member_id === id)
    return leader >= 0
  })
  const [backup, through] = members.filter((_, i) => i !== leader)
  let reads = 0
  return {
    primary: members[leader]!.pid,
    backup: backup!.pid,
    put: (key) => post(through!.client, 'kv/put', { key: btoa(key), value: btoa(VALUE) }),
    get: (key) => post(members[reads++ % members.length]!.client, 'kv/range', { key: btoa(key) }),
    epoch: async () => Number((await statusOf(through!.client)).raftTerm),
  }
}

async function post(client: string, path: string, request: object): Promise<unknown> {
  const options = { method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(TIMEOUT_MS) }
  const response = await fetch(`${client}/v3/${path}`, options)
  const answer: unknown = await response.json()
  if (!response.ok) throw new Error(`etcd answered ${JSON.stringify(answer)}`)
  return answer
}
