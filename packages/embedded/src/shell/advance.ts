// Moves the time of an embedded cluster forward, and lets the clients of this process catch up.
import type { Clerk } from '@coppice/clerk'
import { DEFAULT_GROUP, Deadline, type GroupName, type Millis } from '@coppice/protocol'
import { systemClock } from '@coppice/runtime'
import type { Db } from '@coppice/vkv'
import type { Network } from './network.ts'
import type { Server } from './server.ts'

/** Options of `advance`. */
export interface AdvanceOptions {
  /**
   * If true, the clients of this process keep running while the time passes, so their locks and sessions survive. The time
   * then moves in steps of half the shortest ttl. Default false.
   */
  readonly keepAlive?: boolean | undefined
}

/** The parts of a cluster that `advance` needs. */
export interface Advanced {
  readonly network: Network
  readonly groups: readonly { readonly name: GroupName; readonly replicas: readonly Server[] }[]
  /** Each client, with the name by which the network knows it. */
  readonly clients: ReadonlyMap<Db | Clerk, string>
  /** How long to wait for a group that commits nothing, and for a client that does not catch up. */
  readonly timeoutMs: Millis
  /** Throws if the cluster is closed. */
  readonly check: () => void
}

/** A holder that is about to expire anyway must not bring the time to a halt. */
const MIN_STEP_MS = 20
/** One request leads to another: a waiter opens a new session, leaves its old place, asks again, and confirms its lock. */
const ROUNDS = 5

export async function advance(cluster: Advanced, ms: Millis, { keepAlive = false }: AdvanceOptions): Promise<void> {
  let live = keepAlive ? await step(cluster, 0) : []
  let leftMs = ms
  do {
    const heldMs = live.flatMap((client) => ('kv' in client ? client.heldMs : []))
    const stepMs = heldMs.reduce((least, each) => Math.min(least, Math.max(MIN_STEP_MS, Math.floor(each / 2))), leftMs)
    live = await step(cluster, stepMs)
    leftMs -= stepMs
  } while (leftMs > 0)
}

/** Skips time while all clients are frozen. Returns the clients that are not cut off, which have then caught up. */
async function step({ network, groups, clients, timeoutMs, check }: Advanced, ms: Millis): Promise<(Db | Clerk)[]> {
  const names = new Set(clients.values())
  for (const name of names) network.pause(name)
  const replicas = groups.map((group) => group.replicas)
  const primaries = await network.time.skip(ms, replicas, timeoutMs, check).finally(() => {
    for (const name of names) network.resume(name)
  })
  const deadline = new Deadline(systemClock, timeoutMs)
  const live = [...clients].flatMap(([client, name]) => {
    const clerk = 'kv' in client ? client.clerk : client
    const at = groups.findIndex((group) => group.name === (clerk.configuration?.group ?? DEFAULT_GROUP))
    const { id, nextIndex } = primaries[at]!
    const isCutOff = (): boolean => !network.passes(name, id) || clerk.state === 'closed' || clerk.state === 'refused'
    return isCutOff()
      ? []
      : [{ client, catchUp: () => clerk.catchUp?.(nextIndex, () => isCutOff() || deadline.hasPassed) }]
  })
  for (let round = 0; round < ROUNDS; round++) await Promise.all(live.map(({ catchUp }) => catchUp()))
  return live.map(({ client }) => client)
}
