// An operator's access to a running cluster. The command provides it, and backups and security work through it.
import type { AdminClient, GroupView } from '@coppice/clerk'
import type { ConfigState, GroupHere, GroupName, GroupStats } from '@coppice/protocol'
import type { HttpWay } from './ask-http.ts'
import type { Server } from './ask-servers.ts'
import type { Reach } from './http-route.ts'

/** The cluster that the operator has named: by its addresses, by a data directory on this host, or by both. */
export interface NamedCluster extends Reach {
  /** Fingerprints of the cluster's CAs, or undefined to connect without TLS. */
  readonly ca: readonly string[] | undefined
  readonly data: string
  /** Whether `data` was given, rather than the default. */
  readonly dataGiven: boolean
  readonly group: string
  readonly token: string | undefined
}

export interface Operator extends NamedCluster {
  /** The same access, addressed to another group. */
  inGroup(group: GroupName): Operator
  /** Whether the data directory belongs to the named cluster. */
  isLocal(): boolean
  /** The addresses of the config servers. Throws a usage error if none is known. */
  configAddresses(): readonly string[]
  /** Runs `work` with an admin client. `withinMs` limits each call, unless the operator has set a timeout. */
  withAdmin<T>(withinMs: number, work: (admin: AdminClient) => Promise<T>): Promise<T>
  httpWay(): Promise<HttpWay>
  /** The existing groups and the removed ones, according to the config leader. */
  groups(
    view: GroupView,
  ): Promise<{ readonly here: ReadonlyMap<GroupName, GroupStats>; readonly ended: readonly GroupName[] }>
  /** The groups that a server hosts, beginning with the one that it was started for. None if it cannot host several. */
  groupsAt(server: Server): Promise<readonly GroupHere[]>
}

const TIMEOUT_MS = 10_000

/** The config service's state of the operator's group. */
export async function configStateOf(operator: Operator): Promise<ConfigState> {
  return (await operator.withAdmin(TIMEOUT_MS, (admin) => admin.getGroup())).state
}

/** The names of the existing groups. */
export function groupNames(operator: Operator): Promise<GroupName[]> {
  return operator.withAdmin(TIMEOUT_MS, async (admin) => [
    ...(await operator.groups(await admin.getGroup())).here.keys(),
  ])
}
