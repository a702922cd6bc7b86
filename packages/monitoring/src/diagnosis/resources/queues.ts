// Finds queues with dead jobs, or with a backlog that nobody works on. Both are advice, because the cluster itself is
// healthy: a restore or an upgrade must be able to pass its checks before the applications run.
import type { ReplicaVitals } from '@coppice/protocol/internal/helpers'
import { listOf, type Finding } from '../finding.ts'
import { commandOf, targetOf } from '../remedies.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { HIDDEN } from './limits.ts'

type TroubledQueue = NonNullable<ReplicaVitals['troubledQueues']>[number]

/** A finding names at most this many queues. */
const MAX_NAMED = 5

export function queueFindings(cluster: InspectedCluster): Finding[] {
  return [cluster, ...(cluster.otherGroups ?? [])].flatMap(({ state, servers }) => {
    const queues = servers.find(({ id }) => id === state?.members[0])?.vitals?.replica?.troubledQueues
    if (queues === undefined) return []
    const list = commandOf(targetOf(cluster), 'queue ls', state!.group)
    return [...backlog(state!.group, queues, list), ...deadJobs(state!.group, queues, list)]
  })
}

function backlog(group: string, all: readonly TroubledQueue[], list: string): Finding[] {
  const queues = all.filter(({ unattended }) => unattended > 0)
  if (queues.length === 0) return []
  const waitS = Math.round(Math.max(...queues.map(({ oldestReadyMs }) => oldestReadyMs)) / 1_000)
  return [
    {
      name: 'queue-backlog',
      cause: `no worker runs for ${jobsIn(queues, 'unattended', 'ready')} of group ${group}`,
      effect: `The oldest job has waited for ${waitS} s`,
      next: `Start the workers, or pause the queue if its jobs are meant to wait. To list the queues: ${list}`,
      groups: [group],
      isAdvice: true,
    },
  ]
}

function deadJobs(group: string, all: readonly TroubledQueue[], list: string): Finding[] {
  const queues = all.filter(({ dead }) => dead > 0)
  if (queues.length === 0) return []
  return [
    {
      name: 'dead-jobs',
      cause: `group ${group} has ${jobsIn(queues, 'dead', 'dead')}`,
      effect: 'A dead job has used all its attempts, and does not run again by itself',
      next: `Read their errors on the dashboard, and retry or cancel them. To list the queues: ${list}`,
      groups: [group],
      isAdvice: true,
    },
  ]
}

/** For example: 7 dead jobs in the queues "a" and "b". Those with the most jobs are named first. */
function jobsIn(queues: readonly TroubledQueue[], counted: 'dead' | 'unattended', state: string): string {
  const total = queues.reduce((sum, queue) => sum + queue[counted], 0)
  const jobs = `${total} ${state} ${total === 1 ? 'job' : 'jobs'}`
  if (queues.every(({ name }) => name === HIDDEN))
    return `${jobs} in ${queues.length === 1 ? 'a queue' : `${queues.length} queues`}`
  const named = queues
    .toSorted((a, b) => b[counted] - a[counted])
    .slice(0, MAX_NAMED)
    .map(({ name }) => JSON.stringify(name))
  if (queues.length > MAX_NAMED) named.push(`${queues.length - MAX_NAMED} more`)
  return `${jobs} in the ${queues.length === 1 ? 'queue' : 'queues'} ${listOf(named)}`
}
