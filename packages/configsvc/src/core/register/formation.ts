// Determines the voters, and forms a new cluster (PROTOCOL P7; the reasons are in docs/internals/design/config-service.md).
// Before any value has been accepted, a candidate needs promises from all configured servers. The first value records
// their store ids, and from then on only those stores count.
import { DEFAULT_GROUP } from '@coppice/protocol'
import type {
  Accepted,
  ConfigServerEntry,
  ConfigState,
  GroupName,
  NodeId,
  Params,
  ServerStore,
  LatestVoters,
  StoreId,
} from '@coppice/protocol'
import { compareAccepted, compareBallots } from './ballot.ts'
import { areForked, hasDiverged, isBehind } from './forks.ts'

/**
 * The servers whose answers count. Before the cluster is formed, their stores are not known, and the store id ''
 * matches any store.
 */
export interface Voters {
  readonly formed: boolean
  readonly servers: readonly ConfigServerEntry[]
}

/** The voters in the register, or the configured servers while there is no register. */
export function votersOf(main: ConfigState | undefined, peers: readonly { id: NodeId; address: string }[]): Voters {
  if (main !== undefined) return { formed: true, servers: main.configServers }
  return { formed: false, servers: peers.map((p) => ({ ...p, storeId: '' })) }
}

/**
 * Whether the sender is a voter, which requires both its id and its store to match. A server with a voter's id but a
 * different store has lost that voter's promises.
 */
export function isVoter(voters: Voters, sender: ServerStore): boolean {
  return voters.servers.some((s) => s.id === sender.id && (!voters.formed || s.storeId === sender.storeId))
}

export function majorityOf(voters: Voters): number {
  return Math.floor(voters.servers.length / 2) + 1
}

/**
 * P6: returns the voters according to this server's value of `main` or the candidate's value, whichever is newer. A
 * server that has missed a change of the voters therefore does not reject a candidate that knows about the change.
 */
export function newerVoters(own: Voters, accepted: Accepted | undefined, latestVoters: LatestVoters): Voters {
  if (latestVoters === null) return own
  const order =
    accepted === undefined
      ? 1
      : compareBallots(latestVoters.ballot, accepted.ballot) || latestVoters.version - accepted.version
  return order > 0 ? { formed: true, servers: latestVoters.configServers } : own
}

export function latestVotersOf(accepted: Accepted | undefined): LatestVoters {
  if (accepted === undefined) return null
  const { ballot, version, value } = accepted
  return { ballot, version, configServers: value.configServers }
}

/** One server's answer to a candidate. */
export interface Promised {
  readonly storeId: StoreId
  readonly address: string
  readonly accepted: readonly Accepted[]
}

/** The outcome of counting a candidate's promises. */
export type Tally =
  /** More promises are needed. `voters` lists the servers to ask, according to the promises received so far. */
  | { readonly kind: 'waiting'; readonly voters: Voters }
  /** The newest value does not list the candidate as a config server. */
  | { readonly kind: 'noVote' }
  /**
   * The candidate was elected, and a register already exists. For each group, `values` holds the newest accepted value
   * among the promises (P2). The new leader must propose each of these values again.
   */
  | { readonly kind: 'adopt'; readonly values: ReadonlyMap<GroupName, ConfigState> }
  /** All servers have promised and none has ever accepted a value, so the cluster is formed from these stores. */
  | { readonly kind: 'form'; readonly configServers: readonly ConfigServerEntry[] }

export type Won = Extract<Tally, { kind: 'adopt' | 'form' }>

/** M6: a quorum consists of promises from one history, so the history that a majority holds continues. */
export function tally(
  promises: ReadonlyMap<NodeId, Promised>,
  peers: readonly { id: NodeId; address: string }[],
  self: ServerStore,
): Tally {
  const own = promises.get(self.id)
  const agreeing = new Map<NodeId, Promised>(own === undefined ? [] : [[self.id, own]])
  for (const [id, promise] of promises)
    if ([...agreeing.values()].every(({ accepted }) => !areForked(accepted, promise.accepted, hasDiverged)))
      agreeing.set(id, promise)
  return count(agreeing, peers, self)
}

/** M6: the servers whose promises do not count, because they belong to another history than the candidate's. */
export function divergedFrom(own: Promised, promises: ReadonlyMap<NodeId, Promised>): NodeId[] {
  return [...promises].flatMap(([id, { accepted }]) => (areForked(own.accepted, accepted, hasDiverged) ? id : []))
}

function count(
  promises: ReadonlyMap<NodeId, Promised>,
  peers: readonly { id: NodeId; address: string }[],
  self: ServerStore,
): Tally {
  const voters = votersOf(newest(promises, DEFAULT_GROUP), peers)
  if (!voters.formed) {
    // P7: all servers must confirm that they have no value. A quorum could miss the one store that holds a value.
    if (!voters.servers.every((s) => promises.has(s.id))) return { kind: 'waiting', voters }
    const configServers = voters.servers.map((s) => {
      const p = promises.get(s.id)!
      return { id: s.id, storeId: p.storeId, address: p.address }
    })
    return { kind: 'form', configServers }
  }
  // P6: the voters are those of the newest value that was seen, whether or not it is chosen. The candidate must be one
  // of them.
  if (!isVoter(voters, self)) return { kind: 'noVote' }
  const counted = new Map([...promises].filter(([id, p]) => isVoter(voters, { id, storeId: p.storeId })))
  if (counted.size < majorityOf(voters)) return { kind: 'waiting', voters }
  // P2: adopt the newest value among all promises, including promises from servers without a vote. This is safe because
  // any value that such a server has accepted was derived from all earlier chosen values. It is also necessary: the
  // quorum above was counted with the voters in the newest value of `main`, so that value must be adopted, whichever
  // server holds it.
  const groups = new Set([...promises.values()].flatMap((p) => p.accepted.map((a) => a.value.group)))
  const values = new Map<GroupName, ConfigState>()
  for (const group of groups) values.set(group, newest(promises, group)!)
  return { kind: 'adopt', values }
}

/**
 * P2: the value with the highest (acceptedBallot, acceptedVersion) among the promises. M6: if that value is behind another,
 * the other one is continued, above the versions and epoch numbers that either has used.
 */
function newest(promises: ReadonlyMap<NodeId, Promised>, group: GroupName): ConfigState | undefined {
  const all = [...promises.values()].flatMap(({ accepted }) => accepted.filter(({ value }) => value.group === group))
  let best: ConfigState | undefined
  for (const { value } of all.sort((a, b) => compareAccepted(b, a))) {
    if (best === undefined) best = value
    else if (isBehind(best, value))
      best = {
        ...value,
        version: Math.max(value.version, best.version),
        reservedEpoch: Math.max(value.reservedEpoch, best.reservedEpoch),
      }
  }
  return best
}

/** The first value of a group's register: epoch 0, without members. */
export function genesisState(
  group: GroupName,
  clusterId: string,
  configServers: readonly ConfigServerEntry[],
  wanted: number,
  params: Params,
): ConfigState {
  return {
    clusterId,
    group,
    version: 1,
    epoch: 0,
    members: [],
    start: 0,
    checkpointId: '',
    reservedEpoch: 0,
    wanted,
    servers: [],
    configServers: [...configServers],
    formerConfigServers: [],
    params,
    adminResults: [],
    history: [],
  }
}
