// Removes lost hosts from a cluster: their config servers lose their votes, and their replicas leave every group.
import { randomBytes } from 'node:crypto'
import type { AdminClient } from '@coppice/clerk'
import { DEFAULT_GROUP, historyHolders, parseHostPort, type ConfigState, type Liveness } from '@coppice/protocol'
import { registeredReplicas, sharesHost } from '@coppice/protocol/internal/helpers'
import {
  printedCommand,
  askNamedServer,
  ExitError,
  EXIT,
  askServers,
  deadlineIn,
  poll,
  type Server,
} from '@coppice/server/internal/base'
import { withAdmin } from '../base/context.ts'
import { httpWayTo } from '../base/http-way.ts'
import { note } from '../base/output.ts'
import type { Settings } from '../base/settings.ts'
import { advising } from '../change/unknown-outcome.ts'
import { groupsEver } from './ask-groups.ts'

const DEFAULT_TIMEOUT_MS = 60_000
/** An election, or the leader's detection of a failure, completes within this time. */
const SETTLE_MS = 5_000
const RETRY_MS = 250
const REPEAT = advising('Run the command again: it continues where it stopped')

/** The config servers and replicas that ran on the lost hosts. */
export interface HostRemoval {
  readonly configServers: readonly string[]
  readonly replicas: readonly string[]
  /** The groups in which one of the replicas is registered. */
  readonly groups: readonly string[]
}

interface Role extends Server {
  readonly kind: 'config' | 'replica'
}

/**
 * Plans the removal of lost hosts. `names` are server ids or host names. Rejects, before anything is changed, if a
 * named server is still running.
 */
export function planHostRemoval(settings: Settings, names: readonly string[]): Promise<HostRemoval> {
  const ofMain = { ...settings, group: DEFAULT_GROUP }
  return withAdmin(ofMain, DEFAULT_TIMEOUT_MS, async (admin) => {
    const { state } = await admin.getGroup()
    const first = await livenessOf(settings, state)
    // A new leader may not have loaded all groups for that first answer.
    const { liveness = first } = await groupsEver(ofMain, await admin.getGroup())
    const groups = Object.entries(liveness.groups).map(([group, view]) => ({
      group,
      members: view.members,
      ids: registeredReplicas(view),
    }))
    const roles: Role[] = [
      ...state.configServers.map(({ id, address }) => ({ id, address, kind: 'config' as const })),
      ...state.servers.map(({ id, address }) => ({ id, address, kind: 'replica' as const })),
    ]
    const lost = new Set<string>()
    for (const name of names) {
      const named = roles.filter(({ id, address }) => id === name || parseHostPort(address)?.host === name)
      if (named.length > 0) for (const id of await lostAmong(admin, named, roles)) lost.add(id)
      // Look in the other groups too, because a replica that was started for another group is not registered in the
      // first group.
      else if (groups.some(({ ids }) => ids.includes(name))) lost.add(name)
      else if (!state.formerConfigServers.includes(name))
        throw new ExitError(
          EXIT.notFound,
          `the cluster has no server or host ${name}; its servers are ${roles.map(({ id }) => id).join(', ')}`,
        )
    }
    const orphan = groups.find(({ members }) => members.length > 0 && members.every((id) => lost.has(id)))
    if (orphan !== undefined)
      throw new ExitError(
        EXIT.conditionNotMet,
        `no other member has the data of group ${orphan.group}: restart one of ${orphan.members.join(', ')}, or restore a backup file`,
      )
    for (const [group, view] of Object.entries(liveness.groups)) {
      const gone = registeredReplicas(view)
        .filter((id) => lost.has(id))
        .join(', ')
      if (gone !== '' && view.missingHistory !== undefined && historyHolders(view).length === 0)
        note(
          `warning: no running member holds the whole history of group ${group}; the removal gives up the old values that are only on ${gone}`,
        )
    }
    const configServers = state.configServers.map(({ id }) => id).filter((id) => lost.has(id))
    const replicas = [...lost].filter((id) => !configServers.includes(id))
    const affected = groups.filter(({ ids }) => ids.some((id) => lost.has(id))).map(({ group }) => group)
    // Handle the cluster's first group last. If the command is interrupted and repeated, it must still find the host's
    // servers registered in that group.
    const others = affected.filter((group) => group !== DEFAULT_GROUP).sort()
    return { configServers, replicas, groups: replicas.length === 0 ? [] : [...others, DEFAULT_GROUP] }
  })
}

export async function removeHosts(
  settings: Settings,
  removal: HostRemoval,
  onStep: (done: string) => void,
): Promise<void> {
  await withAdmin({ ...settings, group: DEFAULT_GROUP }, DEFAULT_TIMEOUT_MS, async (admin) => {
    for (const id of removal.configServers) {
      const { ok, message } = await admin.changeConfigServers({ add: null, remove: id }, requestName()).catch(REPEAT)
      if (!ok) throw new ExitError(EXIT.conditionNotMet, message)
      onStep(`removed the config server ${id}`)
    }
  })
  for (const group of removal.groups) {
    await withAdmin({ ...settings, group }, DEFAULT_TIMEOUT_MS, (admin) => unregister(admin, removal.replicas))
    onStep(`removed ${removal.replicas.join(', ')} from group ${group}`)
  }
}

/**
 * Returns the ids of the lost servers: the named ones, and any other server on the same hosts that is no longer
 * running.
 */
async function lostAmong(admin: AdminClient, named: readonly Role[], roles: readonly Role[]): Promise<string[]> {
  const candidates = roles.filter((role) =>
    named.some((each) => each === role || shareHost(each, role) || shareHost(role, each)),
  )
  const lost = await Promise.all(
    candidates.map(async (role) => {
      if ('silence' in (await askNamedServer(admin, role.kind, role))) return [role.id]
      if (named.includes(role))
        throw new ExitError(EXIT.conditionNotMet, `${role.id} is still running at ${role.address}: stop it first`)
      return []
    }),
  )
  return lost.flat()
}

function shareHost(configServer: Role, replica: Role): boolean {
  return configServer.kind === 'config' && replica.kind === 'replica' && sharesHost(configServer, replica)
}

/**
 * Asks the config leader which servers are up. Without a quorum this rejects quickly, whereas a request for a change
 * would wait until its timeout.
 */
async function livenessOf(settings: Settings, { configServers }: ConfigState): Promise<Liveness> {
  const way = { ...(await httpWayTo(settings)), group: DEFAULT_GROUP }
  const liveness = await poll(async () => (await askServers(configServers, '/liveness', way)).answers[0]?.value, {
    // Wait until the leader has classified every config server as up or down, which takes a moment after an election.
    until: (each) =>
      each !== undefined && each.configServers.up.length + each.configServers.down.length >= configServers.length,
    everyMs: RETRY_MS,
    deadline: deadlineIn(SETTLE_MS),
  })
  if (liveness !== undefined) return liveness
  throw new ExitError(
    EXIT.noQuorum,
    `the config service has no quorum, so no host can be removed; "${printedCommand('doctor')}" says how to recover`,
  )
}

/**
 * Unregisters replicas from a group. A member needs two requests: the first starts an epoch without the member, and the
 * second unregisters it.
 */
async function unregister(admin: AdminClient, replicas: readonly string[]): Promise<void> {
  const deadline = deadlineIn(SETTLE_MS)
  const areGone = async (): Promise<boolean> => {
    const { ok, message } = await admin.unregister(replicas, requestName()).catch(REPEAT)
    if (!ok && deadline.hasPassed) throw new ExitError(EXIT.conditionNotMet, message)
    return ok && (await admin.getGroup()).state.servers.every(({ id }) => !replicas.includes(id))
  }
  await poll(areGone, { until: Boolean, everyMs: RETRY_MS })
}

function requestName(): string {
  return randomBytes(16).toString('hex')
}
