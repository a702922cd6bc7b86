// Finds what is left of a replaced cluster: servers that still run, and writes that only its fenced replicas hold
// (PROTOCOL P8).
import type { Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { commandOf, type Context } from '../remedies.ts'

export function unfencedFindings({ servers }: InspectedCluster): Finding[] {
  const addresses = [...new Set(servers.flatMap(({ vitals }) => vitals?.unfenced ?? []))]
  if (addresses.length === 0) return []
  return [
    {
      name: 'not-fenced',
      cause: `the cluster that this one replaced still runs at ${addresses.join(', ')}, because it has another CA or runs an older release`,
      effect: 'Clients that reach only those servers may write to them, and this cluster lacks such writes',
      next: 'Stop those hosts, and keep their data directories. On each, save its writes: coppice recover --export stranded-writes --data DIR',
    },
  ]
}

export function strandedFindings({ servers }: InspectedCluster, context: Context): Finding[] {
  const all = servers.flatMap(({ vitals }) => vitals?.stranded ?? [])
  const reports = [...new Map(all.map((each) => [`${each.clusterId} ${each.id}`, each])).values()]
  if (reports.length === 0) return []
  const origin = reports.some(({ isForked }) => isForked)
    ? 'another history, because an outdated copy of a data directory took part'
    : 'the cluster that it replaced'
  const holders = reports
    .sort((a, b) => b.writes - a.writes)
    .map(({ id, address, writes }) => `${id} (${address}) holds ${writes} ${writes === 1 ? 'write' : 'writes'}`)
  return [
    {
      name: 'stranded-writes',
      cause: `this cluster lacks writes of ${origin}: the fenced replica ${holders.join(', and ')}`,
      effect: 'Applications may have been told that these writes succeeded, and only the fenced hosts have them',
      next:
        'Keep the data directories of those hosts, and run "coppice doctor --data DIR" there, which shows how to export the writes. ' +
        `When they are saved, end this alert on a host of this cluster: ${commandOf(context, 'recover --dismiss')}`,
    },
  ]
}
