// Stranded writes are those that a fenced replica holds and the cluster that replaced its own lacks (PROTOCOL P8). This
// file finds them in the stopped stores, explains them to the operator, and reports them to the successor.
import { ancestryOf, firstStrandedIndex, GENESIS_NEXT, supersedes } from '@coppice/protocol'
import type { ClusterId, GroupName, Index, Signed, StrandedReport, SuccessionFile } from '@coppice/protocol'
import { countWrites, groupDirectory, groupsIn, readStoppedStore, type StoppedStore } from '@coppice/replica/server'
import { plainConnect, secureConnect, type Connect } from '@coppice/runtime'
import {
  fenceKindOf,
  askSuccession,
  fenceOf,
  forkKeyOf,
  noticesIn,
  readSuccession,
  signStatement,
} from '@coppice/runtime/server'
import { commandOf } from '@coppice/protocol/internal/helpers'
import { messageOf } from '../../base/exit.ts'
import { serverCredentials } from '../../security/certificates/external-certificates.ts'

const REPORT_TIMEOUT_MS = 3_000

/** A host, or a replica that was started on its own. */
export interface FencedHost {
  readonly replicaDir: string
  /** The directory of the host's config server, which may have been fenced first. */
  readonly configDir?: string | undefined
  /** The replica's address, for the report. */
  readonly address?: string | undefined
  /** The value of --data for this host, quoted for a shell. */
  readonly dataWord: string
}

export interface StrandedGroup {
  readonly group: GroupName
  readonly directory: string
  readonly store: StoppedStore
  /** The first index that the successor may lack. */
  readonly from: Index
  readonly writes: number
  /** False if there may be more writes than `writes`, which the store has only in its snapshot. */
  readonly isCounted: boolean
}

/** Merges the succession records of a host's servers. `replacedBy` names the newest successor that one of them knows. */
export function successionOf(dirs: readonly (string | undefined)[]): SuccessionFile {
  const files = dirs.map(readSuccession)
  const notices = new Map(files.flatMap((file) => file.notices.map((each) => [each.body, each] as const)))
  const reports = new Map(
    files.flatMap((file) => file.reports.map((each) => [`${each.clusterId} ${each.id}`, each] as const)),
  )
  const successors = files.flatMap(({ replacedBy }) => replacedBy ?? [])
  return {
    format: 1,
    notices: [...notices.values()],
    formerAddresses: [...new Set(files.flatMap(({ formerAddresses }) => formerAddresses))],
    replacedBy: successors.sort((a, b) => (supersedes(a.clusterId, b.clusterId) ? -1 : 1))[0],
    reports: [...reports.values()],
  }
}

/** Connects as the server of this directory does. */
export function connectAs(dataDir: string): Connect {
  const credentials = serverCredentials(dataDir)
  return credentials === undefined ? plainConnect : (address) => secureConnect(address, { credentials })
}

/**
 * Returns the groups with stranded writes. `seen` is a successor that has not fenced this host yet. Rejects if a store is
 * in use or damaged.
 */
export async function findStranded(
  { replicaDir, configDir }: FencedHost,
  seen?: { readonly successor: ClusterId; readonly notices: readonly Signed[] },
): Promise<StrandedGroup[]> {
  const { replacedBy, notices: signed } = successionOf([replicaDir, configDir])
  const notices = noticesIn([...signed, ...(seen?.notices ?? [])])
  const successor = seen?.successor ?? replacedBy?.clusterId ?? ''
  const fork = successor === '' ? readSuccession(replicaDir).fork : undefined
  const found: StrandedGroup[] = []
  for (const directory of [replicaDir, ...groupsIn(replicaDir).map((group) => groupDirectory(replicaDir, group))]) {
    const store = await readStoppedStore(directory)
    if (store?.hasState !== true) continue
    const { clusterId, group, lineage } = store.meta
    const key = forkKeyOf(group)
    const known =
      fork?.group === group
        ? fork.from
        : firstStrandedIndex({ clusterId, key, lineage, end: store.end }, successor, notices)
    const from = known ?? GENESIS_NEXT
    if (from >= store.end) continue
    const { writes, countedFrom } = await countWrites(directory, store, from)
    // A rebuilt cluster's log starts far above the end of the log that it was rebuilt from, and nothing lies in between.
    const inherited = ancestryOf(clusterId, notices)[0]?.forks[key]?.end ?? Infinity
    const start = lineage[1]?.[1] ?? GENESIS_NEXT
    const hasNoGap = countedFrom === from || (inherited <= from && countedFrom <= start)
    const isCounted = known !== undefined && hasNoGap
    if (writes > 0 || !hasNoGap) found.push({ group, directory, store, from, writes: known ? writes : 0, isCounted })
  }
  return found
}

/** The facts that an operator must know about a fenced host. */
export interface FenceExplanation {
  readonly cause: string
  readonly effect: string
  readonly next: string
  /** Sends the report again, and resolves with whether it has arrived. Undefined if no report is outstanding. */
  readonly reportAgain?: (() => Promise<boolean>) | undefined
}

/**
 * Explains the fence of a host whose servers have stopped, and reports its stranded writes to the successor. Returns
 * undefined unless a successor has fenced the host.
 */
export async function explainFence(host: FencedHost): Promise<FenceExplanation | undefined> {
  const { replicaDir, configDir, dataWord } = host
  const dataOption = `--data ${dataWord}`
  const dirs = configDir === undefined ? [replicaDir] : [configDir, replicaDir]
  const fence = dirs.map(fenceOf).find(Boolean)
  if (fence === undefined || dirs.some(isInterrupted)) return undefined
  const { replacedBy } = successionOf(dirs)
  const { forked, fork } = readSuccession(replicaDir)
  const cause =
    replacedBy === undefined
      ? `${replicaDir} is fenced: ${forked ?? 'a restore or a recovery has replaced its cluster'}`
      : `${replicaDir} is fenced: its cluster was replaced by ${replacedBy.clusterId} at ${replacedBy.addresses[0]}, through a restore or a recovery`
  const rejoin = 'rename the data directory, and join the new cluster as a new host'
  let groups: StrandedGroup[]
  try {
    groups = await findStranded(host)
  } catch (error) {
    const effect = `It may hold writes that the new cluster lacks, but they cannot be counted now: ${messageOf(error)}`
    return {
      cause,
      effect,
      next: `Keep the data directory, stop its servers, and run: ${commandOf({ options: dataOption }, 'doctor')}`,
    }
  }
  if (groups.length === 0)
    return {
      cause,
      effect: 'It holds no acknowledged write that the new cluster lacks',
      next: `To use this host again, ${rejoin}`,
    }
  const addresses = (replacedBy ?? fork)?.addresses
  const report = addresses && reporterOf(host, groups, addresses, replacedBy === undefined)
  // A fence of 0.5.0 names no addresses, and only the config leader has recorded it.
  const isReported = report === undefined ? forked !== undefined : await report()
  const survive = configDir === undefined ? `CONFIG_DIR ${dataWord}` : dataOption
  return {
    cause,
    effect:
      `${describeStranded(groups)}. This directory may be their only copy, so do not delete it` +
      (isReported ? '' : '. The new cluster could not be told about them, so it raises no alert yet'),
    reportAgain: isReported ? undefined : report,
    next:
      `Export them: "${commandOf({ options: dataOption }, 'recover --export stranded-writes')}". Then ${rejoin}. ` +
      `To continue with this host's history instead, which fences the new cluster: "${commandOf({ options: survive }, 'recover --allow-data-loss')}"`,
  }
}

/** Whether the directory is fenced by its own recovery or restore, and not by a successor. */
export function isInterrupted(dir: string): boolean {
  const kind = fenceKindOf(dir)
  return kind === 'recovery' || kind === 'restore'
}

function describeStranded(groups: readonly StrandedGroup[]): string {
  const writes = groups.reduce((sum, group) => sum + group.writes, 0)
  const names = `${groups.length === 1 ? 'group' : 'groups'} ${groups.map(({ group }) => group).join(', ')}`
  if (writes === 0) return `It may hold writes that the new cluster lacks, in ${names}; their number is unknown`
  const more = groups.every(({ isCounted }) => isCounted) ? '' : ', and possibly earlier ones'
  return `It holds ${writes} ${writes === 1 ? 'write' : 'writes'} that the new cluster lacks${more}, in ${names}`
}

/** The result sends the report, and resolves with whether a server of the successor has taken it. It opens no store. */
function reporterOf(
  host: FencedHost,
  groups: readonly StrandedGroup[],
  addresses: string[],
  isForked: boolean,
): () => Promise<boolean> {
  const { clusterId, id } = groups[0]!.store.meta
  // An unknown number must still raise the alert.
  const writes = Math.max(
    1,
    groups.reduce((sum, group) => sum + group.writes, 0),
  )
  const content: StrandedReport = { clusterId, id, address: host.address ?? id, writes, ...(isForked && { isForked }) }
  const question = {
    clusterId,
    notices: [],
    report: signStatement(JSON.stringify(content), serverCredentials(host.replicaDir)),
  }
  const connect = connectAs(host.replicaDir)
  return async () => {
    const answers = await Promise.all(
      addresses.map((each) => askSuccession(each, question, connect, REPORT_TIMEOUT_MS)),
    )
    return answers.some((answer) => answer !== undefined && (isForked || answer.notices.length > 0))
  }
}
