// Sets the size of a cluster, takes the surplus votes, and waits for the rest (PROTOCOL P9). The hosts add their own
// config servers, and the config leader changes the members.
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { AdminClient, GroupView } from '@coppice/clerk'
import { DEFAULT_GROUP, sharesHost, SIZE_PROTOCOL, sizeFor } from '@coppice/protocol'
import type { AdminResult, ClusterSize, ConfigState, NodeId } from '@coppice/protocol'
import { askNamedServer, ExitError, EXIT } from '@coppice/server/internal/base'
import { withAdmin } from '../base/context.js'
import type { Settings } from '../base/settings.js'
import { allGroups } from '../groups/ask-groups.js'
import { surplusVoter } from './surplus-voter.js'
import { advising } from './unknown-outcome.js'

const DEFAULT_TIMEOUT_MS = 120_000
const ASK_MS = 10_000
const LOOK_EVERY_MS = 500
const REPEAT = 'Run the command again: it continues where it stopped'

/** The registers of all groups, including `main`. */
export interface Registers {
  readonly main: ConfigState
  readonly groups: readonly ConfigState[]
}

export async function readSize(settings: Settings): Promise<Registers> {
  const first = { ...settings, group: DEFAULT_GROUP }
  const viewOf = (group: string): Promise<GroupView> =>
    withAdmin({ ...settings, group }, ASK_MS, (admin) => admin.getGroup())
  const view = await viewOf(DEFAULT_GROUP)
  const groups = [view.state]
  for (const name of (await allGroups(first, view)).keys())
    if (name !== DEFAULT_GROUP) groups.push((await viewOf(name)).state)
  return { main: view.state, groups }
}

/** Resolves when the cluster has come as close to the size as its running hosts allow. */
export function resize(settings: Settings, size: ClusterSize, onStep: (message: string) => void): Promise<Registers> {
  const deadline = performance.now() + (settings.timeoutMs ?? DEFAULT_TIMEOUT_MS)
  return withAdmin({ ...settings, group: DEFAULT_GROUP }, DEFAULT_TIMEOUT_MS, async (admin) => {
    const before = await readSize(settings)
    await refuseOlderVoters(admin, before.main)
    for (const group of groupsToAsk(before, settings.group))
      await withAdmin({ ...settings, group }, DEFAULT_TIMEOUT_MS, (ofGroup) =>
        change((id) => ofGroup.setSize(size, id)),
      )
    for (;;) {
      const now = await readSize(settings)
      const { main } = now
      if (main.size !== size)
        throw new ExitError(EXIT.conditionNotMet, `the size has meanwhile been set to ${main.size ?? 'none'}`)
      const down = await silentServers(admin, main)
      if (main.configServers.length > size) {
        const { id, address } = surplusVoter(main, down)
        await change((adminId) => admin.putOnStandby(id, adminId))
        onStep(`${id} at ${address} no longer votes`)
        continue
      }
      const waiting = pendingStep(now, size, down)
      if (waiting === undefined) {
        if (main.configServers.length < size) onStep(shortfallOf(main, size))
        return now
      }
      if (performance.now() > deadline)
        throw new ExitError(
          EXIT.outcomeUnknown,
          `the size is set, but ${waiting}; "coppice doctor" says why. ${REPEAT}`,
        )
      await sleep(LOOK_EVERY_MS)
    }
  })
}

/**
 * The groups that are to follow the size. A cluster without a size has not recorded which groups an operator has placed.
 * Those with as many members as `main`, or as there are voters, count as not placed. `main` is asked first.
 */
function groupsToAsk({ main, groups }: Registers, named: string): string[] {
  if (named !== DEFAULT_GROUP) return [named]
  const usual = [main.wanted, main.configServers.length]
  return groups
    .filter(({ group, wanted }) => group === DEFAULT_GROUP || (main.size === undefined && usual.includes(wanted)))
    .map(({ group }) => group)
}

/** An older leader would never answer the request. */
async function refuseOlderVoters(admin: AdminClient, { configServers }: ConfigState): Promise<void> {
  const older: NodeId[] = []
  for (const voter of configServers) {
    const answer = await askNamedServer(admin, 'config', voter)
    if (!('silence' in answer) && (answer.protocol ?? 0) < SIZE_PROTOCOL) older.push(voter.id)
  }
  if (older.length === 0) return
  throw new ExitError(
    EXIT.conditionNotMet,
    `a size needs version 0.7.0 on every config server: upgrade ${older.join(', ')} first`,
  )
}

async function change(ask: (adminId: string) => Promise<AdminResult>): Promise<void> {
  const { ok, message } = await ask(randomBytes(16).toString('hex')).catch(advising(REPEAT))
  if (!ok) throw new ExitError(EXIT.conditionNotMet, message)
}

async function silentServers(admin: AdminClient, { configServers, servers }: ConfigState): Promise<NodeId[]> {
  const ask = (kind: 'config' | 'replica') => async (server: { id: NodeId; address: string }) =>
    'silence' in (await askNamedServer(admin, kind, server)) ? [server.id] : []
  return (await Promise.all([...configServers.map(ask('config')), ...servers.map(ask('replica'))])).flat()
}

/** Describes what the cluster has yet to do by itself, or returns undefined if that is nothing. */
function pendingStep({ main, groups }: Registers, size: ClusterSize, down: readonly NodeId[]): string | undefined {
  const voters = main.configServers
  const running = main.servers.filter(({ id }) => !down.includes(id))
  const voting = running.filter((replica) => voters.some((voter) => sharesHost(voter, replica)))
  // Only the hosts of `init` and `join` have config servers on standby.
  const standby = voting.length === 0 ? 0 : running.length - voting.length
  const reachable = Math.min(size, sizeFor(voters.length + standby))
  if (voters.length < reachable) return `only ${voters.length} of ${reachable} hosts vote`
  for (const { group, members, wanted, servers } of groups.filter(({ followsSize }) => followsSize)) {
    const up = servers.filter(({ id }) => !down.includes(id))
    const count = Math.min(size, Math.max(wanted, sizeFor(Math.min(voters.length, up.length))))
    const missing = up.filter(({ id }) => !members.includes(id) && voting.some((each) => each.id === id))
    if (
      wanted !== count ||
      members.length < Math.min(count, up.length) ||
      (voters.length <= count && missing.length > 0)
    )
      return `group ${group} still has the members ${members.join(', ')}`
  }
  return undefined
}

function shortfallOf({ configServers, servers }: ConfigState, size: ClusterSize): string {
  const areHosts = configServers.some((voter) => servers.some((replica) => sharesHost(voter, replica)))
  const remedy = areHosts
    ? `when ${size} hosts run; "coppice invite" prints the line for "coppice join"`
    : 'when you add config servers with "coppice configsvc add"'
  return `the cluster has ${configServers.length} of ${size} voters, and grows ${remedy}`
}
