// Starts a cluster of Coppice or etcd whose processes are neither supervised nor restarted, with one client.
import type { AtEnd } from '../base/tool.ts'
import { startServers } from '../harness/coppice.ts'
import { startEtcd } from '../harness/etcd.ts'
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
  return { parent, detached: true, forward: network?.forward.bind(network) }
}

/** Three config servers, three members and a spare. */
export async function coppiceUnderFaults(
  atEnd: AtEnd,
  dir: string,
  network: Network | undefined,
): Promise<Cluster & { readonly url: readonly string[] }> {
  const cluster = await startServers(atEnd, placementOf(dir, network))
  const db = await cluster.connect({ timeout: TIMEOUT_MS })
  const members = await cluster.members()
  return {
    url: cluster.addresses,
    primary: members[0]!.pid,
    backup: members[1]!.pid,
    put: (key) => db.kv.put(key, VALUE),
    get: (key) => db.kv.get(key),
    epoch: async () => (await cluster.view()).state.epoch,
  }
}

/** Three members. The client writes through a follower, by etcd's JSON gateway. */
export async function etcdUnderFaults(atEnd: AtEnd, dir: string, network: Network | undefined): Promise<Cluster> {
  const etcd = await startEtcd(atEnd, placementOf(dir, network))
  const members = etcd.pids().map((pid, i) => ({ pid, client: `http://${etcd.addresses[i]}` }))
  const leader = await etcd.leader()
  const [backup, through] = members.filter((_, i) => i !== leader)
  let reads = 0
  return {
    primary: members[leader]!.pid,
    backup: backup!.pid,
    put: (key) => post(through!.client, 'kv/put', { key: btoa(key), value: btoa(VALUE) }),
    get: (key) => post(members[reads++ % members.length]!.client, 'kv/range', { key: btoa(key) }),
    epoch: async () => Number((await post(through!.client, 'maintenance/status', {})).raftTerm),
  }
}

async function post(client: string, path: string, request: object): Promise<{ raftTerm?: string }> {
  const options = { method: 'POST', body: JSON.stringify(request), signal: AbortSignal.timeout(TIMEOUT_MS) }
  const response = await fetch(`${client}/v3/${path}`, options)
  const answer = (await response.json()) as object
  if (!response.ok) throw new Error(`etcd answered ${JSON.stringify(answer)}`)
  return answer
}
