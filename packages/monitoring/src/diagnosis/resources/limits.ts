// Finds groups and replicas that approach one of their limits, before calls are refused.
import type { LargestHolder, LimitUse } from '@coppice/protocol'
import { type CommandTarget } from '@coppice/protocol/internal/helpers'
import type { Finding } from '../finding.ts'
import type { InspectedCluster, InspectedServer } from '../view/inspection.ts'
import { commandOf, targetOf } from '../remedies.ts'

/** Stands for the name of a quota or a queue that the caller may not see. */
export const HIDDEN = '…'
const MiB = 1024 * 1024
const NEARLY = 0.8
const SHORTER_TTL = 'Keep idempotency keys for a shorter time, with the option idempotencyTtl'

/** For each limit: what it counts, the remedy, and the command that lists what it counts. */
const LIMITS: Record<Exclude<LimitUse['name'], 'quota'>, readonly [what: string, next: string, list?: string]> = {
  sessions: ['sessions', 'Close the sessions that are no longer needed', 'session ls'],
  sessionsAndLeases: [
    'sessions and etcd leases',
    'Revoke unused leases, or upgrade all replicas and stop holding their version, which ends the limit for leases',
  ],
  lockWaiters: ['calls that wait for locks', 'Give those calls a timeout, or let fewer of them wait at once'],
  idempotencyKeys: ['idempotency keys', SHORTER_TTL],
  idempotencyBytes: ['bytes of idempotency keys and their replies', SHORTER_TTL],
  tokens: ['access tokens', 'Revoke the tokens that are no longer needed', 'token ls'],
  users: ['characters of users and roles', 'Delete unused users and roles, or grant prefixes instead of single keys'],
}

export function limitFindings(cluster: InspectedCluster): Finding[] {
  const groups = [cluster, ...(cluster.otherGroups ?? [])]
  return [...cluster.servers.flatMap(watchMemory), ...groups.flatMap((each) => groupLimits(each, targetOf(cluster)))]
}

export function isNearLimit({ used, limit }: LimitUse): boolean {
  return used >= limit * NEARLY
}

function groupLimits(
  { state, servers }: Pick<InspectedCluster, 'state' | 'servers'>,
  target: CommandTarget,
): Finding[] {
  const primary = servers.find(({ id }) => id === state?.members[0])
  return (primary?.vitals?.replica?.limits ?? []).flatMap((use): Finding | [] => {
    const { name, used, limit, holder } = use
    if (!isNearLimit(use)) return []
    if (name === 'quota') return quotaFinding(state!.group, use, target)
    // A later release may report further limits.
    if (!Object.hasOwn(LIMITS, name)) return []
    const [what, remedy, list] = LIMITS[name]
    const next = list === undefined ? remedy : `${remedy}. To list them: ${commandOf(target, list, state!.group)}`
    const cause =
      holder?.name !== undefined && holder.used === used
        ? `${holder.name} has ${used} ${what} in group ${state!.group}, and its limit is ${limit}`
        : `group ${state!.group} has ${used} ${what}, and its limit is ${limit}${largestHolder(holder)}`
    return { name: 'limit', cause, effect: 'Calls that add more are refused at the limit', next }
  })
}

/** The end of a sentence about a limit. */
export function largestHolder(holder: LargestHolder | undefined): string {
  return holder?.name === undefined ? '' : `; ${holder.name} has the most, ${holder.used}`
}

function quotaFinding(group: string, { prefix = '', used, limit }: LimitUse, target: CommandTarget): Finding {
  const named = prefix === HIDDEN ? 'a prefix' : `the prefix ${JSON.stringify(prefix)}`
  const what = prefix === '' ? `group ${group}` : `${named} in group ${group}`
  return {
    name: 'quota',
    cause: `${what} uses ${Math.floor((100 * used) / limit)} % of its quota: ${used} of ${limit} bytes`,
    effect: used < limit ? 'New keys fail with NO_SPACE at the quota' : 'New keys fail with NO_SPACE',
    next: `Delete some of its keys, or raise the quota with "coppice quota set". To find the largest folders: ${commandOf(target, 'kv du', group)}`,
  }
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
