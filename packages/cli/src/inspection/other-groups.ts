// Inspects all groups other than the selected one: each group's state in the config service, and the status of each of
// its replicas.
import type { Diagnosis, InspectedServer, InspectedCluster } from '@coppice/monitoring/diagnostics'
import type { ConfigState, Liveness, ServerEntry } from '@coppice/protocol'
import type { ServerQueries } from './server-queries.ts'

/**
 * The maximum number of groups that are inspected in full. Further groups are checked only through the config leader,
 * which knows the failed replicas but not the problems that replicas report themselves.
 */
const MAX_GROUPS = 64
const CONCURRENCY = 8

type OtherGroup = NonNullable<InspectedCluster['otherGroups']>[number]

/**
 * Inspects the groups other than `selected`. `skippedGroups` lists the groups that this client may not inspect, and those
 * beyond MAX_GROUPS.
 */
export async function inspectOtherGroups(
  queries: ServerQueries,
  selected: string,
  servers: readonly InspectedServer[],
  liveness: Liveness | undefined,
): Promise<{ readonly otherGroups: readonly OtherGroup[]; readonly skippedGroups: readonly string[] }> {
  const hosted = servers.flatMap(({ groups = [] }) => groups.map(({ group }) => group))
  const names = [...new Set(liveness === undefined ? hosted : Object.keys(liveness.groups))]
    .filter((name) => name !== selected)
    .sort()
  const configServers = servers.filter(({ kind, status }) => kind === 'config' && status !== undefined)
  const source = configServers.find(({ status }) => status?.role === 'leader') ?? configServers[0]
  const otherGroups: OtherGroup[] = []
  for (let i = 0; source !== undefined && i < Math.min(names.length, MAX_GROUPS); i += CONCURRENCY) {
    const batch = names.slice(i, i + CONCURRENCY).map(async (group) => {
      const { state } = await queries.groupAt(source.address, group)
      if (state === undefined) return []
      return [
        { state, servers: await Promise.all(state.servers.map((each) => replicaIn(state, each, servers, queries))) },
      ]
    })
    otherGroups.push(...(await Promise.all(batch)).flat())
  }
  return { otherGroups, skippedGroups: names.filter((name) => otherGroups.every(({ state }) => state.group !== name)) }
}

async function replicaIn(
  { group, members }: ConfigState,
  { id, address, zone }: ServerEntry,
  servers: readonly InspectedServer[],
  queries: ServerQueries,
): Promise<InspectedServer> {
  const known = { id, kind: 'replica' as const, address, zone: zone ?? null }
  const process = servers.find((each) => each.id === id)
  if (process !== undefined && process.status === undefined) return { ...known, diagnosis: process.diagnosis }
  const problem = process?.groups?.find((each) => each.group === group)?.problem
  if (problem !== undefined) return { ...known, diagnosis: notRunning(id, group, problem) }
  const status = await queries.statusIn(group, address)
  // Ask only the primary for its counters, because only the primary records the zones from which writes come.
  if (status !== undefined && id === members[0])
    return { ...known, status, vitals: await queries.vitalsIn(group, address) }
  if (status !== undefined) return { ...known, status }
  return process === undefined
    ? known
    : { ...known, diagnosis: notRunning(id, group, 'it does not respond for this group') }
}

function notRunning(id: string, group: string, problem: string): Diagnosis {
  return {
    name: 'group-stopped',
    words: `its process is running, but group ${group} is not: ${problem}`,
    next: `Check the log of ${id} and correct the cause; the server retries the group automatically`,
  }
}
