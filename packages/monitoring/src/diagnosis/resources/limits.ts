// Finds groups and replicas that approach one of their limits, before calls are refused.
import type { LimitUse } from '@coppice/protocol'
import type { Finding } from '../finding.js'
import type { InspectedCluster, InspectedServer } from '../view/inspection.js'

const MiB = 1024 * 1024
const NEARLY = 0.8

/** For each limit: what it counts, and the remedy. */
const LIMITS: Record<LimitUse['name'], readonly [what: string, next: string]> = {
  sessions: ['sessions', 'Close the sessions that are no longer needed. To list them: coppice session ls'],
  sessionsAndLeases: [
    'sessions and etcd leases',
    'Revoke unused leases, or upgrade all replicas and stop holding their version, which ends the limit for leases',
  ],
  lockWaiters: ['calls that wait for locks', 'Give those calls a timeout, or let fewer of them wait at once'],
  idempotencyKeys: ['idempotency keys', 'Keep idempotency keys for a shorter time'],
  idempotencyBytes: ['bytes of idempotency keys and their replies', 'Keep idempotency keys for a shorter time'],
  tokens: ['access tokens', 'Revoke the tokens that are no longer needed. To list them: coppice token ls'],
  users: ['characters of users and roles', 'Delete unused users and roles, or grant prefixes instead of single keys'],
}

export function limitFindings(cluster: InspectedCluster): Finding[] {
  return [...cluster.servers.flatMap(watchMemory), ...[cluster, ...(cluster.otherGroups ?? [])].flatMap(groupLimits)]
}

function groupLimits({ state, servers }: Pick<InspectedCluster, 'state' | 'servers'>): Finding[] {
  const primary = servers.find(({ id }) => id === state?.members[0])
  return (primary?.vitals?.replica?.limits ?? []).flatMap(({ name, used, limit }) => {
    // A later release may report further limits.
    if (used < limit * NEARLY || !Object.hasOwn(LIMITS, name)) return []
    const [what, next] = LIMITS[name]
    const cause = `group ${state!.group} has ${used} ${what}, and its limit is ${limit}`
    return { name: 'limit', cause, effect: 'Calls that add more are refused at the limit', next }
  })
}

function watchMemory({ id, vitals }: InspectedServer): Finding[] {
  if (vitals?.watchMemory === undefined) return []
  const { usedBytes, limitBytes } = vitals.watchMemory
  if (usedBytes < limitBytes * NEARLY) return []
  return [
    {
      name: 'watches',
      cause: `the etcd watches and streams at ${id} take ${inMiB(usedBytes)} of the ${inMiB(limitBytes)} MiB that they may use`,
      effect: 'New watches and waits for locks are refused at the limit',
      next: `Find the client that does not close its watches or their streams, or restart ${id} with a larger heap: NODE_OPTIONS=--max-old-space-size=${2 * inMiB(vitals.heap.limitBytes)}`,
    },
  ]
}

function inMiB(bytes: number): number {
  return Math.round(bytes / MiB)
}
