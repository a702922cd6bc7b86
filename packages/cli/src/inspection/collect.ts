// Collects the state of a cluster for `restart`, `status` and `doctor`: the group in the config service, the answers of
// each server, and the config leader's view of the servers. The diagnosis in the monitoring package judges the result.
import { setTimeout as sleep } from 'node:timers/promises'
import type { InspectedCluster, InspectedServer } from '@coppice/monitoring/diagnostics'
import { conditionsOf, DEFAULT_ELECTION, type ConfigState } from '@coppice/protocol'
import { lacksGroup } from '@coppice/protocol/internal/helpers'
import { EXIT, ExitError } from '@coppice/server/internal/base'
import type { Settings } from '../base/settings.ts'
import { allGroups } from '../groups/ask-groups.ts'
import { knownServers, UNKNOWN, withoutAliases, type KnownServer } from './known-servers.ts'
import { askLiveness, disagrees, settledLiveness } from './liveness.ts'
import { serversHere, type ServerHere } from './local-servers.ts'
import { inspectOtherGroups } from './other-groups.ts'
import { ServerQueries, type GroupAnswer } from './server-queries.ts'
import { diagnose, diagnoseGiven, ofOtherCluster, ofOtherServer } from './silence.ts'

/** A server, and the result of its status request. */
export interface AskedServer extends InspectedServer {
  /** The time of the request on this process's clock, in ms. */
  readonly askedAt: number
  /** The error of the request, if the server does not respond. */
  readonly silence?: string
}

export interface Collected extends InspectedCluster, GroupAnswer {
  readonly servers: readonly AskedServer[]
  /** The servers whose data is on this host. Only a full inspection looks for them. */
  readonly here: readonly ServerHere[]
  /** The groups that a full inspection could check only for failed replicas. */
  readonly skippedGroups: readonly string[]
}

/** A server that accepts connections but is late gets this many times as long in a second inspection. */
const SECOND_TRY_FACTOR = 3
/** An overloaded leader that has lost its quorum resigns only after this multiple of `stepDownMs`. */
const RESIGNATION_FACTOR = 4

export async function collect(settings: Settings, queries: ServerQueries): Promise<Collected> {
  const isFull = queries.depth === 'full'
  const [group, here] = await Promise.all([queries.group(), isFull ? serversHere(settings) : []])
  const { state } = group
  const all = await Promise.all(
    knownServers(settings, state).map(async (known) => ({ known, server: await ask(known, queries, state, here) })),
  )
  // An address in --config that does not respond, and that the config service does not know, belongs to a config server
  // that was removed or waits to be added, or to no server at all.
  const servers = withoutAliases(all, state, ({ server }) => ({ ...server.status, address: server.address }))
    .filter(({ known, server }) => state === undefined || known.id !== UNKNOWN || responds(server))
    .map(({ server }) => server)
  const found = { ...group, servers, here, skippedGroups: [], atMs: Date.now() }
  if (state === undefined) {
    const leaders = servers.filter(({ status }) => status?.role === 'leader')
    const listed = await askLiveness(leaders, { ...queries.way, group: undefined })
    return { ...found, isGroupUnknown: lacksGroup(listed, settings.group) }
  }
  const own = registered(servers, state)
  // A caller that needs only the roles polls, and must not wait for the leader to notice a change.
  const liveness = await (queries.depth === 'roles' ? askLiveness : settledLiveness)(own, queries.way, state.group)
  return { ...found, liveness, ...(isFull && (await inspectOtherGroups(queries, state.group, own, liveness))) }
}

/**
 * Collects everything, and does so again if the result is doubtful. A failover during the inspection, or a busy
 * host, would otherwise cause findings that are false or contradict each other.
 */
export async function inspectFully(settings: Settings): Promise<Collected> {
  const first = await collect(settings, await ServerQueries.begin(settings, 'full'))
  const { state, liveness, servers, otherGroups = [] } = first
  const isLate = servers.some(({ diagnosis }) => diagnosis?.name === 'stands-still' || diagnosis?.name === 'blocked')
  const hasLeaderResigned = state !== undefined && servers.some(({ status }) => status?.role === 'leader')
  const isOutdated = ({ group, members }: ConfigState): boolean =>
    liveness?.groups[group]?.members.join() !== members.join()
  const isDoubtful =
    state === undefined || liveness === undefined
      ? isLate || hasLeaderResigned
      : [state, ...otherGroups.map((each) => each.state)].some(isOutdated) || disagrees(liveness, servers, state.group)
  const collectAfter = async (ms: number): Promise<Collected> => {
    await sleep(ms)
    return collect(
      settings,
      await ServerQueries.begin(settings, 'full', { timeFactor: isLate ? SECOND_TRY_FACTOR : 1 }),
    )
  }
  const { stepDownMs } = DEFAULT_ELECTION
  let found = isDoubtful && !followsEndedLeader(first) ? await collectAfter(0) : first
  for (let waits = 0; waits < RESIGNATION_FACTOR && leadsEndedVoters(found); waits++)
    found = await collectAfter(stepDownMs)
  // A config server remembers the last leader for a moment, even itself, and until then its answer shows nothing.
  return followsEndedLeader(found) ? collectAfter(2 * stepDownMs) : found
}

function leadsEndedVoters({ liveness, servers }: Collected): boolean {
  const voters = servers.filter(({ kind }) => kind === 'config')
  // A firewall can refuse this host's connections to a voter that the leader still hears from.
  const ended = voters.filter(
    ({ id, diagnosis }) => diagnosis?.name === 'ended' && !liveness?.configServers.up.includes(id),
  )
  return 2 * ended.length >= voters.length && voters.some(({ status }) => status?.role === 'leader')
}

function followsEndedLeader({ liveness, servers }: Collected): boolean {
  const voters = servers.filter(({ kind }) => kind === 'config')
  return (
    liveness === undefined &&
    voters.some(({ diagnosis }) => diagnosis?.name === 'ended') &&
    voters.every(({ status }) => status?.role !== 'leader') &&
    voters.some(({ status }) => status !== undefined && conditionsOf(status).length === 0)
  )
}

/** Asks the config leader for the stats of all groups. Rejects at once if no server has answered as the leader. */
export async function askGroupStats(
  settings: Settings,
  { state, servers }: InspectedCluster,
): Promise<NonNullable<InspectedCluster['groupStats']>> {
  const leader = servers.find(({ status }) => status?.role === 'leader')?.id
  if (state === undefined || leader === undefined)
    throw new ExitError(EXIT.noQuorum, 'the config service has no leader')
  return allGroups(settings, { leader, state })
}

/** Selects the servers that the config service has registered, also those that answer through a forwarded port. */
export function registered(servers: readonly AskedServer[], state: ConfigState): AskedServer[] {
  const entries = [...state.configServers, ...state.servers]
  return servers.filter(({ id }) => entries.some((each) => each.id === id))
}

/** An answer counts for a server only if that server has given it. */
async function ask(
  known: KnownServer,
  queries: ServerQueries,
  state: ConfigState | undefined,
  here: readonly ServerHere[],
): Promise<AskedServer> {
  const { address } = known
  const isNamed = known.id !== UNKNOWN
  const { askedAt, ...response } = await queries.of(known)
  const server = { ...known, id: isNamed ? known.id : address, askedAt }
  if ('silent' in response) {
    const { silent } = response
    const { silence } = silent
    if (queries.depth !== 'full') return { ...server, silence }
    const process = here.find(({ id }) => id === known.id)
    return { ...server, silence, diagnosis: await (isNamed ? diagnose(silent, process) : diagnoseGiven(silent)) }
  }
  const { id } = response.status
  const { clusterId = '' } = response.vitals ?? {}
  const diagnosis =
    state !== undefined && clusterId !== '' && clusterId !== state.clusterId
      ? ofOtherCluster(address, id, clusterId)
      : isNamed && id !== known.id && id !== ''
        ? ofOtherServer(address, id)
        : undefined
  if (diagnosis !== undefined) return { ...server, silence: diagnosis.words, diagnosis }
  return { ...server, id: isNamed ? known.id : id, ...response }
}

function responds({ status, diagnosis }: InspectedServer): boolean {
  return status !== undefined || diagnosis?.name === 'other-cluster'
}
