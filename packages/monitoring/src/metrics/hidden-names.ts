// Hides the prefixes of quotas and the names of queues, tokens and users from a caller whose token covers only some keys,
// or another group. The figures stay, so that a full quota or a dead job is still reported.
import type { LimitUse, QueueStats } from '@coppice/protocol'
import { unattendedJobs, type ReplicaVitals } from '@coppice/protocol/internal/helpers'
import { isServer } from '@coppice/runtime/internal/helpers'
import type { CallerCredentials, ObservedServer } from '@coppice/runtime/server'
import { HIDDEN } from '../diagnosis/resources/limits.ts'
import { reachesAllGroups, refusalOf } from '../http/callers.ts'
import type { ServerStats } from './stats.ts'

interface Named {
  readonly limits?: readonly LimitUse[] | undefined
  readonly queues?: readonly QueueStats[] | undefined
  readonly troubledQueues?: ReplicaVitals['troubledQueues']
}

/** The statistics or the vitals of a server. */
interface Report {
  readonly replica?: Named | undefined
}

/** Returns a report as this caller may see it, whom `server` has admitted. */
export function shownTo<T extends Report>(who: CallerCredentials, server: ObservedServer, report: T): T {
  const seesAll = server.authMode() !== 'closed' || isServer(who) || server.tokens?.isUnconfined(who) === true
  return seesAll ? report : withHiddenNames(report)
}

/** Returns the statistics of `other` as a caller may see them whom another group, `admitting`, has admitted. */
export async function shownAcrossGroups(
  who: CallerCredentials,
  admitting: ObservedServer,
  other: ObservedServer,
  stats: ServerStats,
): Promise<ServerStats> {
  if (reachesAllGroups(who, admitting, ['operator', 'metrics'])) return stats
  const there = { ...who, group: other.group }
  // The group may know the token, and have revoked it.
  if (other.tokens?.isUnconfined(there) === true && (await refusalOf(there, other)) === undefined) return stats
  return { ...withHiddenNames(stats), clientCertificates: [] }
}

export function withHiddenNames<T extends Report>(report: T): T {
  const { replica } = report
  if (replica === undefined) return report
  const { limits, queues, troubledQueues } = replica
  return {
    ...report,
    replica: {
      ...replica,
      holders: undefined,
      ...(limits && { limits: hiddenLimits(limits) }),
      ...(queues && { queues: asOne(queues) }),
      ...(troubledQueues && { troubledQueues: troubledQueues.map((queue) => ({ ...queue, name: HIDDEN })) }),
    },
  }
}

/** Keeps the fullest quota of a prefix. The quota of the whole group has no name. */
function hiddenLimits(limits: readonly LimitUse[]): LimitUse[] {
  const isNamed = ({ prefix = '' }: LimitUse): boolean => prefix !== ''
  const [fullest] = limits.filter(isNamed).sort((a, b) => b.used / b.limit - a.used / a.limit)
  const others = limits.filter((use) => !isNamed(use)).map((use) => ({ ...use, holder: undefined }))
  return [...others, ...(fullest === undefined ? [] : [{ ...fullest, prefix: HIDDEN }])]
}

function asOne(queues: readonly QueueStats[]): QueueStats[] {
  if (queues.length === 0) return []
  const sum = (field: Exclude<keyof QueueStats, 'name' | 'isPaused'>): number =>
    queues.reduce((total, queue) => total + queue[field], 0)
  const oldestReadyMs = Math.max(...queues.map((queue) => queue.oldestReadyMs))
  return [
    {
      name: HIDDEN,
      ready: sum('ready'),
      delayed: sum('delayed'),
      running: sum('running'),
      dead: sum('dead'),
      oldestReadyMs,
      // The workers of other queues must not silence the alert for one that has none.
      workers: queues.some((queue) => unattendedJobs(queue) > 0) ? 0 : sum('workers'),
      isPaused: queues.every(({ isPaused }) => isPaused),
      started: sum('started'),
      waitedMs: sum('waitedMs'),
      completed: sum('completed'),
      failed: sum('failed'),
    },
  ]
}
