// Reads the directories of a surviving host, and works out what a recovery would keep and lose. It changes nothing.
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { hasEnded } from '@coppice/configsvc'
import { readStoppedRegister } from '@coppice/configsvc/server'
import { DEFAULT_GROUP, supersedes } from '@coppice/protocol'
import { sizeFor } from '@coppice/protocol/internal/helpers'
import type {
  ClusterId,
  ConfigState,
  Configuration,
  GroupName,
  GroupSettings,
  NodeId,
  Signed,
  SuccessionFile,
} from '@coppice/protocol'
import { claimOf, type SurvivorClaim } from '@coppice/replica'
import { groupDirectory, groupsIn, readGroup, readMachineCode, readStoppedStore } from '@coppice/replica/server'
import { loadChanges, type StoppedStore } from '@coppice/replica/server'
import { nodeBytes, plainConnect, type Connect } from '@coppice/runtime'
import { askSuccession, fenceOf, StartupError } from '@coppice/runtime/server'
import { KvMachine, type Mergeable } from '@coppice/vkv/core'
import { ExitError, EXIT } from '../../base/exit.ts'
import type { MachineServer } from '../../host/machine-file.ts'
import { missingInState, type MissingItem } from '../read/missing-keys.ts'
import { answering, PROBE_TIMEOUT_MS, retiredConfigServers } from '../restore/old-cluster.ts'
import { connectAs, isInterrupted, successionOf } from './stranded-writes.ts'

/**
 * The surviving host. If `configServer` or `replica` is omitted, it is looked up in the register (the cluster
 * configuration that the host's config server has stored).
 */
export interface Survivor {
  readonly configDir: string
  readonly replicaDir: string
  readonly configServer?: MachineServer | undefined
  readonly replica?: MachineServer | undefined
  readonly zone?: string | undefined
  /** The config servers of the old cluster, for a host that has no stored copy of the cluster configuration. */
  readonly configServers?: readonly MachineServer[] | undefined
}

export interface GroupPlan extends SurvivorClaim {
  readonly group: GroupName
  readonly store: StoppedStore
  readonly settings: GroupSettings
  /** The highest epoch that this host knows to be reserved. */
  readonly reservedEpoch: number
}

export interface RecoveryPlan extends Survivor {
  readonly configServer: MachineServer
  readonly replica: MachineServer
  readonly clusterId: ClusterId
  /** The groups to recover, starting with `main`. */
  readonly groups: readonly GroupPlan[]
  /** Groups of which this host has no usable data. Their names stay free for `group create --restore`. */
  readonly missing: readonly { readonly group: GroupName; readonly reason: string }[]
  /** What the recovered groups will lack because values are damaged. `lossless` does not consider it. */
  readonly lost: readonly MissingItem[]
  /** The groups whose key history is dropped for the same reason. */
  readonly withoutHistory: readonly GroupName[]
  /** False if this host has no current register, and so knows only the groups that have reached its replica. */
  readonly knowsAllGroups: boolean
  readonly removedGroups: readonly GroupName[]
  readonly retired: readonly NodeId[]
  /** The size of the old cluster, if this host knows it. */
  readonly size: ConfigState['size']
  /** True if this host has learned that another restore or recovery has replaced its cluster. */
  readonly fenced: boolean
  /** The newest cluster that is known to have replaced this host's cluster. */
  readonly successor: ClusterId | undefined
  /** The succession notices that this host has, or has just been shown. */
  readonly notices: readonly Signed[]
  /** The reports of stranded writes that this host has received. The new cluster lacks those writes too. */
  readonly reports: SuccessionFile['reports']
  /** The addresses at which the new cluster announces itself: those of the old one, its predecessors and its successors. */
  readonly addresses: readonly string[]
  /** The addresses of the other config servers, and the number of votes that the old cluster needs. */
  readonly voters: readonly string[]
  readonly quorumSize: number
  /** The `voters` at which nothing answers. They may be alive. */
  readonly silent: readonly string[]
  /** The addresses at which a successor answers that has another CA, so that a recovery here cannot fence it. */
  readonly distrusting: readonly string[]
  /** Whether no acknowledged write is missing, as far as this host can know. */
  readonly lossless: boolean
  /**
   * The addresses of the other config servers that currently answer. Undefined unless those servers form a quorum
   * together with this host.
   */
  readonly quorum: readonly string[] | undefined
}

/** Only a plan for a store that has lost values needs temporary files. It creates them below `scratchDir`. */
export async function planRecovery(
  survivor: Survivor,
  mergeables?: readonly Mergeable[],
  scratchDir = survivor.replicaDir,
): Promise<RecoveryPlan> {
  const { configDir, replicaDir } = survivor
  const register = await readStoppedRegister(configDir)
  const first = await readStoppedStore(replicaDir)
  if (first?.hasState !== true || first.meta.group !== DEFAULT_GROUP || first.meta.clusterId === '')
    throw new ExitError(
      EXIT.conditionNotMet,
      `${replicaDir} holds no data of group ${DEFAULT_GROUP}: this host was a spare, or its disk was replaced. ` +
        'Recover on a host that was a member or a standby, or restore a backup file with "coppice init --restore FILE"',
    )
  const { clusterId, id } = first.meta
  const stored = register?.values.find(({ group }) => group === DEFAULT_GROUP)
  // F5: a standby without a vote has no current register, but has stored the group's configuration.
  const followed = first.meta.standby?.configuration
  const hasLostVote =
    followed !== undefined &&
    stored !== undefined &&
    followed.version > stored.version &&
    followed.configServers.every((each) => each.id !== register?.id)
  const values = new Map(hasLostVote ? [] : register?.values.map((value) => [value.group, value]))
  const main = values.get(DEFAULT_GROUP)
  if (stored !== undefined && stored.clusterId !== clusterId)
    throw new ExitError(EXIT.usage, `${configDir} and ${replicaDir} belong to different clusters`)
  const configServer = survivor.configServer ?? stored?.configServers.find((each) => each.id === register?.id)
  const entry = stored?.servers.find((each) => each.id === id)
  const replica = survivor.replica ?? entry
  if (configServer === undefined || replica === undefined)
    throw new ExitError(EXIT.usage, `${configDir} is not the directory of a config server that knows replica ${id}`)

  const removedGroups = register?.values.filter(hasEnded).map(({ group }) => group) ?? []
  const size = sizeOf(main, followed, stored)
  // Without a register, only the configuration shows how many members a group had that was placed like `main`.
  const wantedOf = (spec: Spec): number | undefined =>
    spec.wanted === undefined || spec.wanted === followed?.members.length ? (size ?? spec.wanted) : spec.wanted
  const groups = [groupPlan(first, replicaDir, main, { wanted: size })]
  const missing: { group: GroupName; reason: string }[] = []
  const hosted = groupsIn(replicaDir)
  for (const group of [...new Set([...hosted, ...values.keys()])].sort()) {
    if (group === DEFAULT_GROUP || removedGroups.includes(group)) continue
    const found = hosted.includes(group) ? await readHosted(replicaDir, group, values.get(group), wantedOf) : NO_DATA
    if (typeof found !== 'string') groups.push(found)
    else missing.push({ group, reason: found })
  }

  const { lost, withoutHistory } = await findLost(groups, scratchDir, mergeables)

  const voters = main?.configServers ?? first.meta.configServers ?? survivor.configServers ?? []
  const others = voters.filter((each) => each.id !== configServer.id)
  const { notices, formerAddresses, replacedBy, reports } = successionOf([configDir, replicaDir])
  const replicas = (main ?? followed)?.servers.map(({ address }) => address) ?? []
  const elsewhere = [...replicas, ...formerAddresses, ...(replacedBy?.addresses ?? [])]
  const otherAddresses = others.map(({ address }) => address)
  const survey = await surveyCluster(clusterId, otherAddresses, elsewhere, connectAs(replicaDir))
  const successor = newestOf(clusterId, [...survey.successors, ...(replacedBy === undefined ? [] : [replacedBy])])
  const isFenced = (dir: string): boolean => fenceOf(dir) !== undefined && !isInterrupted(dir)
  const fenced = successor !== undefined || [configDir, replicaDir].some(isFenced)
  const ownVote = main === undefined || fenced ? 0 : voters.length - others.length
  const quorumSize = Math.floor(voters.length / 2) + 1
  const { up } = survey
  return {
    ...survivor,
    configServer: { id: configServer.id, address: configServer.address },
    replica: { id, address: replica.address },
    zone: survivor.zone ?? entry?.zone,
    clusterId,
    groups,
    missing,
    lost,
    withoutHistory,
    removedGroups,
    size,
    retired: [
      ...new Set([...(stored === undefined ? [] : retiredConfigServers(stored)), ...others.map((each) => each.id)]),
    ],
    knowsAllGroups: main !== undefined,
    fenced,
    successor,
    notices: [...notices, ...survey.notices.filter(({ body }) => notices.every((own) => own.body !== body))],
    reports,
    addresses: survey.addresses.filter((address) => address !== configServer.address && address !== replica.address),
    voters: otherAddresses,
    quorumSize,
    silent: survey.silent,
    distrusting: survey.successors.flatMap(({ address, isAuthentic }) => (isAuthentic ? [] : [address])),
    lossless: !fenced && missing.length === 0 && groups.every(({ standing }) => standing === 'member'),
    quorum: up.length > 0 && up.length + ownVote >= quorumSize ? up : undefined,
  }
}

/** A cluster with a standby needs a size, or the recovered one would keep too few copies. Its voters then stand for it. */
function sizeOf(main?: ConfigState, followed?: Configuration, outdated?: ConfigState): ConfigState['size'] {
  if (main !== undefined) return main.size ?? (main.standbys && sizeFor(main.configServers.length))
  return followed && sizeFor(Math.max(followed.configServers.length, outdated?.size ?? 1))
}

/** Only a replay of the log shows which keys still have a damaged value. It uses temporary files in `scratchDir`. */
async function findLost(
  groups: readonly GroupPlan[],
  scratchDir: string,
  mergeables: readonly Mergeable[] | undefined,
): Promise<Pick<RecoveryPlan, 'lost' | 'withoutHistory'>> {
  const withoutHistory: GroupName[] = []
  const lost: MissingItem[][] = []
  for (const { group, store } of groups) {
    const lacking = await store.findLoss()
    if (lacking === 'history') withoutHistory.push(group)
    if (lacking !== 'values') continue
    const dir = mkdtempSync(join(scratchDir, 'coppice-recovery-plan-'))
    const { loss } = await loadChanges(store, new KvMachine(nodeBytes, mergeables), store.end, dir)
      .then((loaded) => loaded.close().then(() => loaded))
      .finally(() => rmSync(dir, { recursive: true, force: true }))
    lost.push(missingInState(group, loss))
    if (loss.dropsHistory) withoutHistory.push(group)
  }
  return { lost: lost.flat(), withoutHistory }
}

/** The servers that answer now at the addresses of a cluster. */
interface Survey {
  /** The voters that answer, except those that belong to another cluster now. */
  readonly up: readonly string[]
  readonly silent: readonly string[]
  /** The servers of newer clusters. One that is not authentic does not accept the certificate of the asking server. */
  readonly successors: readonly {
    readonly address: string
    readonly clusterId: ClusterId
    readonly isAuthentic: boolean
  }[]
  /** The notices of successors. */
  readonly notices: readonly Signed[]
  /** The addresses that were asked, and those that successors have named. */
  readonly addresses: readonly string[]
}

/** Asks the config servers at `voters`, and looks for successors there and `elsewhere`. It tells the servers nothing. */
export async function surveyCluster(
  clusterId: ClusterId,
  voters: readonly string[],
  elsewhere: readonly string[],
  connect: Connect = plainConnect,
): Promise<Survey> {
  const asked = [...new Set([...voters, ...elsewhere])]
  const question = { clusterId, notices: [] }
  const [reached, answers] = await Promise.all([
    answering(voters),
    Promise.all(asked.map((address) => askSuccession(address, question, connect, PROBE_TIMEOUT_MS))),
  ])
  const successors = answers.flatMap((each, i) =>
    each !== undefined && supersedes(each.clusterId, clusterId) ? [{ ...each, address: asked[i]! }] : [],
  )
  const named = successors.flatMap(({ isAuthentic, addresses = [] }) => (isAuthentic ? addresses : []))
  return {
    up: reached.filter((address) => (answers[asked.indexOf(address)]?.clusterId ?? clusterId) === clusterId),
    silent: voters.filter((address) => !reached.includes(address)),
    successors,
    notices: successors.flatMap(({ isAuthentic, notices }) => (isAuthentic ? notices : [])),
    addresses: [...new Set([...asked, ...named])],
  }
}

/** Looks for a cluster that has replaced that of a stopped replica, at the addresses of the replica's config servers. */
export async function findSuccessor(
  replicaDir: string,
): Promise<{ readonly successor: ClusterId; readonly notices: readonly Signed[] } | undefined> {
  const { clusterId = '', configServers = [] } = (await readStoppedStore(replicaDir))?.meta ?? {}
  const addresses = [...configServers.map(({ address }) => address), ...successionOf([replicaDir]).formerAddresses]
  const { successors, notices } = await surveyCluster(clusterId, [], addresses, connectAs(replicaDir))
  const successor = newestOf(clusterId, successors)
  return successor === undefined ? undefined : { successor, notices }
}

/** Returns the newest of the `others` if it supersedes `own`. */
export function newestOf(own: ClusterId, others: readonly { readonly clusterId: ClusterId }[]): ClusterId | undefined {
  const newest = others.reduce((best, { clusterId: id }) => (supersedes(id, best) ? id : best), own)
  return newest === own ? undefined : newest
}

type Spec = Pick<GroupSettings, 'machine' | 'wanted'>

const NO_DATA = 'this host has no data of the group'

/**
 * Returns the recovery plan for one additional group, or the reason why the group cannot be recovered. Corrupt data is
 * not thrown as an error, because one group must not block the others.
 */
async function readHosted(
  replicaDir: string,
  group: GroupName,
  value: ConfigState | undefined,
  wantedOf: (spec: Spec) => number | undefined,
): Promise<GroupPlan | string> {
  const directory = groupDirectory(replicaDir, group)
  try {
    const store = await readStoppedStore(directory)
    if (store?.hasState !== true) return NO_DATA
    const spec = readGroup(replicaDir, group)
    return groupPlan(store, directory, value, { ...spec, wanted: wantedOf(spec) })
  } catch (error) {
    if (error instanceof StartupError && error.code === 'STORE_UNUSABLE') return error.message
    throw error
  }
}

function groupPlan(store: StoppedStore, directory: string, value: ConfigState | undefined, spec: Spec): GroupPlan {
  const { meta } = store
  const claim = claimOf(meta, value?.epoch ?? 0)
  return {
    ...claim,
    group: meta.group,
    store,
    settings: {
      ...spec,
      wanted: value?.wanted ?? spec.wanted,
      hasStandbys: value?.standbys && true,
      params: (value ?? meta.standby?.configuration)?.params,
      code: readMachineCode(directory),
    },
    reservedEpoch: Math.max(value?.reservedEpoch ?? 0, meta.sealedFor, claim.newestEpoch),
  }
}
