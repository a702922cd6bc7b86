// Decides what a backup file will hold: the groups, their settings and code, and the replicas to read them from. Every
// step also works without the config service, because a backup may be needed after the config service has been lost.
import type { GroupView } from '@coppice/clerk'
import { CoppiceError } from '@coppice/protocol'
import type { BackupManifest, ConfigState, GroupHere, GroupName, GroupSettings, MachineCode } from '@coppice/protocol'
import { ReplyError } from '@coppice/runtime'
import { askRoute, tryRoute } from '../../base/ask-http.ts'
import { ExitError, EXIT, exitCodeOf, messageOf } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import type { Operator } from '../../base/operator.ts'
import { readClusterFile } from '../../host/cluster-file.ts'
import { readMachine } from '../../host/machine-file.ts'
import { ASK_TIMEOUT_MS, rankAsClusterAdmin, rankReplicas } from './find-replica.ts'
import { localAuthority } from './local-authority.ts'
import { NOT_STARTED, notSelected } from '../read/omissions.ts'
import { retiredConfigServers } from '../restore/old-cluster.ts'

export interface BackupRequest {
  /** Whether to back up only the group that the operator has selected. */
  readonly oneGroup: boolean
  /** The only replica to read from. */
  readonly from?: string | undefined
  /** The replica to read from, for every group in which it is a member. */
  readonly prefer?: string | undefined
  /** The age public keys for which the file is encrypted. */
  readonly encryptTo?: readonly string[] | undefined
  readonly withCaKey: boolean
  readonly withoutHistory?: boolean
}

export interface GroupSource {
  readonly settings: GroupSettings
  /** The addresses of the replicas to read from, best first. A replica that fails is removed from the list. */
  readonly addresses: string[]
  /** The group's epoch according to the config service, if that answered. */
  readonly epoch: number | undefined
  readonly withoutHistory?: boolean | undefined
}

export interface BackupPlan extends Pick<BackupRequest, 'encryptTo'> {
  readonly manifest: BackupManifest
  readonly sources: ReadonlyMap<GroupName, GroupSource>
  /** The groups that are omitted because no replica could supply them. */
  readonly unavailable: readonly GroupName[]
}

/** The part of a group's register that a backup records. */
type GroupFacts = { readonly [Field in 'wanted' | 'params' | 'standbys' | 'epoch']?: ConfigState[Field] | undefined }

export async function planBackup(operator: Operator, request: BackupRequest): Promise<BackupPlan> {
  const { from, prefer, encryptTo } = request
  // If the named cluster is silent, the servers of another one must not step in.
  const [host, dev] = operator.isLocal() ? [readMachine(operator.data), readClusterFile(operator.data)] : []
  const knowsConfig = operator.config !== undefined || (dev ?? host) !== undefined
  const view = from !== undefined && !knowsConfig ? undefined : await viewOf(operator)
  const known = view?.state.servers ?? dev?.replicas ?? (host === undefined ? [] : [host.replica])
  const replicas = [...new Set([prefer ?? [], known.map(({ address }) => address)].flat())]

  const sourceOf = async (group: GroupName, state: ConfigState | undefined): Promise<GroupSource> => {
    const candidates = [...new Set([prefer ?? [], state?.servers.map(({ address }) => address) ?? replicas].flat())]
    const addresses = from === undefined ? await rankReplicas(operator.inGroup(group), candidates, prefer) : [from]
    return sourceAt(group, candidates, addresses, state)
  }
  const sourceAsClusterAdmin = async (group: GroupName, wanted: number | undefined): Promise<GroupSource> => {
    const candidates = from === undefined ? replicas : [from]
    const { addresses, configuration } = await rankAsClusterAdmin(operator.inGroup(group), candidates, prefer)
    // The replicas that follow every group are not named standbys of this one.
    const { nonVoting = [], promoted = [] } = view?.state ?? {}
    const named = configuration?.standbys?.filter((id) => !nonVoting.includes(id) && !promoted.includes(id)) ?? []
    const standbys = named.length === 0 ? undefined : named
    return sourceAt(group, candidates, addresses, { ...configuration, wanted, standbys })
  }
  const sourceAt = async (
    group: GroupName,
    candidates: readonly string[],
    addresses: string[],
    state: GroupFacts | undefined,
  ): Promise<GroupSource> => {
    if (addresses.length === 0) {
      const asked = candidates.length === 0 ? 'no config server has listed a replica' : candidates.join(', ')
      throw new ExitError(
        EXIT.noQuorum,
        `no replica with data answers (${asked}); specify a replica with --from HOST:PORT`,
      )
    }
    const code = await fetchCode(operator.inGroup(group), addresses)
    const spec = (await hostedAt(addresses[0]!)).find((each) => each.group === group)
    const found = { wanted: state?.wanted ?? spec?.wanted, params: state?.params, machine: spec?.machine, code }
    const layout = state?.standbys && { hasStandbys: true as const }
    return { settings: { ...found, ...layout }, addresses, epoch: state?.epoch, withoutHistory: request.withoutHistory }
  }
  const hosted = new Map<string, Promise<readonly GroupHere[]>>()
  const hostedAt = (address: string): Promise<readonly GroupHere[]> => {
    if (!hosted.has(address)) hosted.set(address, operator.groupsAt({ id: 'the replica', address }).catch(noListing))
    return hosted.get(address)!
  }

  const first = await sourceOf(operator.group, view?.state)
  // Only a config leader can list the groups, and it does so only for a token of the group `main`. Without that list,
  // ask the replicas which groups they host.
  const listed = view === undefined ? undefined : await operator.groups(view).catch(() => undefined)
  const hostedByAll = async (): Promise<Set<GroupName>> => {
    // The replica that supplies the first group must answer. The others may be down.
    const others = first.addresses.slice(1).map((address) => hostedAt(address).catch(() => []))
    const lists = await Promise.all([hostedAt(first.addresses[0]!), ...others])
    return new Set(lists.flat().map(({ group }) => group))
  }
  const names = listed?.here.keys() ?? (await hostedByAll())
  const otherSourceOf = async (group: GroupName): Promise<GroupSource> => {
    try {
      return await sourceOf(group, view && (await viewOf(operator.inGroup(group)))?.state)
    } catch (error) {
      // Without the config service, a group's refusal of the token looks like silence.
      const mayBeDenied = exitCodeOf(error) === EXIT.auth || (view === undefined && operator.token !== undefined)
      if (!mayBeDenied) throw error
      return sourceAsClusterAdmin(group, listed?.here.get(group)?.wanted)
    }
  }
  const sources = new Map([[operator.group, first]])
  const omitted: BackupManifest['omitted'] = []
  const unavailable: GroupName[] = []
  for (const group of [...names].filter((name) => name !== operator.group)) {
    if (request.oneGroup) omitted.push({ group, reason: notSelected(operator.group) })
    else if (listed?.here.get(group)?.epoch === 0) omitted.push({ group, reason: NOT_STARTED })
    else
      try {
        sources.set(group, await otherSourceOf(group))
      } catch (error) {
        if (!(error instanceof ExitError || error instanceof CoppiceError)) throw error
        if (exitCodeOf(error) === EXIT.auth)
          throw new ExitError(
            EXIT.auth,
            `the token cannot back up group ${group}, so nothing was written: ${messageOf(error)}. Run the command on a host with --data, or select one group with --group`,
          )
        omitted.push({ group, reason: messageOf(error) })
        unavailable.push(group)
      }
  }

  // A group that is removed while this plan is made cannot answer, but is not missing from the backup.
  const ended =
    unavailable.length === 0 ? (listed?.ended ?? []) : ((await removedGroups(operator)) ?? listed?.ended ?? [])
  const { ca, authority } = await localAuthority(operator)
  const configServers = view?.state.configServers ?? host?.configServers ?? []
  const manifest = {
    groups: [...sources.keys()],
    omitted: omitted.filter(({ group }) => !ended.includes(group)),
    removedGroups: ended.filter((group) => !sources.has(group)),
    configServers: view === undefined ? configServers.map(({ id }) => id) : retiredConfigServers(view.state),
    addresses: { configServers: configServers.map(({ address }) => address), replicas },
    ca,
    certificateNames:
      ca.length > 0 || operator.proxy === true ? await fetchNames(operator, first.addresses) : undefined,
    authority: request.withCaKey ? authority : undefined,
  }
  return { manifest, sources, encryptTo, unavailable: unavailable.filter((group) => !ended.includes(group)) }
}

/** Whether a group of the plan, other than the first, has been removed since. */
export async function hasLostGroup(operator: Operator, { manifest }: BackupPlan): Promise<boolean> {
  const others = manifest.groups.slice(1)
  return others.length > 0 && (await removedGroups(operator))?.some((group) => others.includes(group)) === true
}

/** Returns undefined if no config leader lists the groups. */
async function removedGroups(operator: Operator): Promise<readonly GroupName[] | undefined> {
  const view = await viewOf(operator).catch(() => undefined)
  return view && (await operator.groups(view).catch(() => undefined))?.ended
}

/** The additional names in the certificates, from the first replica that answers. The data is worth saving without them. */
async function fetchNames(operator: Operator, addresses: readonly string[]): Promise<string[] | undefined> {
  const way = await operator.httpWay()
  for (const address of addresses) {
    const state = await tryRoute(address, '/door', way, ASK_TIMEOUT_MS)
    if (state !== undefined) return state.names && [...state.names]
  }
  note("the backup lacks the additional names of the servers' certificates, because no replica has reported them")
  return undefined
}

/** Returns the group's state from the config service, or undefined if the config service has no quorum. */
function viewOf(operator: Operator): Promise<GroupView | undefined> {
  return operator.withAdmin(ASK_TIMEOUT_MS, (admin) =>
    admin.getGroup().catch((error: unknown) => (exitCodeOf(error) === EXIT.auth ? Promise.reject(error) : undefined)),
  )
}

/** A token of an additional group is not allowed to list the groups. */
function noListing(error: unknown): readonly GroupHere[] {
  if (exitCodeOf(error) !== EXIT.auth) throw error
  return []
}

/**
 * Fetches the code of the group's state machine, trying the replicas in order. Removes from `addresses` each replica
 * that fails or refuses the request.
 */
async function fetchCode(operator: Operator, addresses: string[]): Promise<MachineCode | undefined> {
  const way = await operator.httpWay()
  const problems: string[] = []
  let exitCode: number = EXIT.error
  for (; addresses.length > 0; addresses.shift()) {
    try {
      return await askRoute(addresses[0]!, '/backup/code', way, { withinMs: ASK_TIMEOUT_MS })
    } catch (error) {
      if (error instanceof ReplyError && error.isDenied) exitCode = EXIT.auth
      problems.push(`${addresses[0]}: ${(error as Error).message}`)
    }
  }
  throw new ExitError(exitCode, problems.join('; '))
}
