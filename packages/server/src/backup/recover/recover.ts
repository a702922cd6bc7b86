// Carries out a recovery plan (PROTOCOL P8). The new data files are built beside the old ones. Fencing the replica's
// directory commits the recovery: until then the servers start with their old data and the staged files mean nothing, and
// from then on the servers refuse to start until `finishRecovery` has replaced the data files. The old files are kept.
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { foundRegister, isRegisterFile } from '@coppice/configsvc/server'
import { ancestryOf, bodyOf, forkOf, noticeSchema, successorId, supersedes } from '@coppice/protocol'
import type { ClusterId, Signed, SuccessionNotice } from '@coppice/protocol'
import { isReplicaFile } from '@coppice/replica/server'
import { makeDirectory } from '@coppice/runtime'
import {
  syncDirectory,
  forkKeyOf,
  lockDataDir,
  noticesIn,
  setFence,
  signStatement,
  writeSuccession,
} from '@coppice/runtime/server'
import * as z from 'zod'
import { ExitError, EXIT } from '../../base/exit.ts'
import { readStateFile, writeStateFile } from '../../base/state-file.ts'
import { serverCredentials } from '../../security/certificates/external-certificates.ts'
import { missingInState, missingItemSchema, type MissingItem } from '../read/missing-keys.ts'
import { surveyCluster, type RecoveryPlan, type Survivor } from './recovery-plan.ts'
import { foundedGroups, moveStaged, restoreGroups } from '../restore/restore-groups.ts'
import type { GroupSource, RestoredGroup, RestoreOptions } from '../restore/restore-groups.ts'
import { isInterrupted, successionOf } from './stranded-writes.ts'

/** The message of the fence during a recovery. */
const INTERRUPTED = 'a recovery was interrupted. Run "coppice recover" again to complete it'
const STAGING_DIR = 'recovery-staging'
const INTENT_FILE = 'recovery.json'
/** A marker file that is created in the directory of the old stores once all of them have been moved there. */
const MOVED_FILE = 'complete'

const intentSchema = z.object({
  format: z.literal(1),
  clusterId: z.string(),
  oldDataDir: z.string(),
  /** The old cluster, the addresses of its other config servers, and its quorum. Release 0.3.0 did not record them. */
  replaces: z.object({ clusterId: z.string(), voters: z.array(z.string()), quorum: z.number() }).optional(),
  /** The newest successor of the old cluster that the operator has agreed to replace too. */
  successor: z.string().optional(),
  createsCa: z.boolean().optional(),
  lost: z.array(missingItemSchema).optional(),
  formats: z.array(z.string()).optional(),
})

export interface Recovered {
  readonly clusterId: ClusterId
  /** The name of the subdirectory, in both data directories, that holds the old stores. */
  readonly oldDataDir: string
  /** Whether the host needs a new CA; undefined if the intent file does not say. */
  readonly createsCa?: boolean | undefined
  /** The data formats of the groups; empty if the intent file does not say. */
  readonly formats: readonly string[]
}

/** Builds the new data files in staging directories, and commits the recovery. The caller must call `finishRecovery` next. */
export async function prepareRecovery(
  plan: RecoveryPlan,
  { createsCa, ...options }: Pick<RestoreOptions, 'mergeables' | 'keepExpired'> & Pick<Recovered, 'createsCa'>,
): Promise<void> {
  const { configDir, replicaDir, configServer, replica, zone, lossless, removedGroups, voters, quorumSize } = plan
  const clusterId = successorId(plan.successor ?? plan.clusterId, Date.now(), Math.random())
  const stagingDirs = [configDir, replicaDir].map((dir) => join(dir, STAGING_DIR)) as [string, string]
  const intent = join(replicaDir, INTENT_FILE)
  const clear = (): void => [intent, ...stagingDirs].forEach((path) => rmSync(path, { recursive: true, force: true }))
  clear()
  try {
    const target = {
      ...options,
      id: replica.id,
      directory: stagingDirs[1],
      clusterId,
      // A successor has continued the groups, whose writes this recovery lacks.
      lossless: lossless && plan.successor === undefined,
    }
    const restored = await restoreGroups(sourcesOf(plan), target)
    const lost = restored.flatMap(({ group, loss }) => missingInState(group, loss))
    if (lost.length > 0 && plan.lost.length === 0)
      throw new ExitError(
        EXIT.conditionNotMet,
        'nothing was changed: values were damaged after the plan was made. Run the command again',
      )
    const groups = foundedGroups(restored, { address: replica.address, zone }, `recovered from ${replica.id}`)
    const founding = { clusterId, groups, removedGroups, formerConfigServers: plan.retired, size: plan.size }
    await foundRegister(stagingDirs[0], configServer, founding)
    const succession = {
      notices: noticesOf(plan, clusterId),
      formerAddresses: [...plan.addresses],
      reports: plan.reports,
    }
    for (const dir of stagingDirs) writeSuccession(dir, succession)
    const oldDataDir = `before-recovery-${new Date().toISOString().replaceAll(/[-:.]/g, '')}`
    const replaces = { clusterId: plan.clusterId, voters, quorum: quorumSize }
    const { successor } = plan
    const formats = restored.map(({ format }) => format)
    writeStateFile(intent, { format: 1, clusterId, oldDataDir, replaces, successor, createsCa, lost, formats })
    for (const dir of [...stagingDirs, configDir, replicaDir]) await syncDirectory(dir)
    await whileLocked(plan, () => Promise.resolve(setFence(replicaDir, INTERRUPTED, 'recovery')))
  } catch (error) {
    if (!isInterrupted(replicaDir)) clear()
    throw error
  }
}

async function* sourcesOf({ groups }: RecoveryPlan): AsyncGenerator<GroupSource, void, void> {
  for (const { group, store, settings, reservedEpoch } of groups)
    yield { head: { group, epoch: reservedEpoch, version: store.version }, settings, bytes: store.backup() }
}

/**
 * The notices of the old cluster's predecessors, and the new one. It is signed now, with a certificate that the old
 * cluster trusts, because the CA may be replaced before an old host returns.
 */
function noticesOf(plan: RecoveryPlan, clusterId: ClusterId): Signed[] {
  const forks = plan.groups.map(({ group, store, completeThrough }) => [
    forkKeyOf(group),
    forkOf(store.meta.lineage, store.end, completeThrough),
  ])
  const notice: SuccessionNotice = {
    clusterId,
    replaces: plan.clusterId,
    by: 'recovery',
    address: plan.configServer.address,
    forks: Object.fromEntries(forks),
  }
  const ancestors = ancestryOf(plan.clusterId, noticesIn(plan.notices)).map((each) => each.clusterId)
  return [
    ...plan.notices.filter((each) => ancestors.includes(bodyOf(noticeSchema, each)?.clusterId ?? '')),
    signStatement(JSON.stringify(notice), serverCredentials(plan.replicaDir)),
  ]
}

/**
 * Records in the servers' directories that this cluster was restored from these groups' backups. The servers sign the
 * notice when they start. `formerAddresses` is empty for a restore that may be a rehearsal.
 */
export function recordRestore(
  dirs: readonly string[],
  clusterId: ClusterId,
  address: string,
  groups: readonly RestoredGroup[],
  formerAddresses: string[],
): void {
  const replaces = groups[0]!.backup.cluster
  const forks = groups
    .filter(({ backup }) => backup.cluster === replaces)
    .map(({ group, backup }) => [forkKeyOf(group), forkOf(backup.lineage, backup.index, 0)])
  const notice: SuccessionNotice = { clusterId, replaces, by: 'restore', address, forks: Object.fromEntries(forks) }
  for (const dir of dirs) writeSuccession(dir, { notices: [{ body: JSON.stringify(notice) }], formerAddresses })
}

/** Whether a recovery has been committed and not finished. An intent file without the fence is a leftover. */
export function hasPendingRecovery({ replicaDir }: Survivor): boolean {
  return isInterrupted(replicaDir) && existsSync(join(replicaDir, INTENT_FILE))
}

/** Returns what a pending recovery lacks because values are damaged. */
export function lostInPending({ replicaDir }: Survivor): MissingItem[] {
  return readStateFile(join(replicaDir, INTENT_FILE), intentSchema)!.lost ?? []
}

/** Whether a recovery was interrupted while it replaced the replica's data files, so that they form no store. */
export function isHalfReplaced(replicaDir: string): boolean {
  if (!isInterrupted(replicaDir) || !existsSync(join(replicaDir, STAGING_DIR))) return false
  const intent = readStateFile(join(replicaDir, INTENT_FILE), intentSchema)
  return intent !== undefined && existsSync(join(replicaDir, intent.oldDataDir))
}

/** The changes of the other hosts since a pending recovery was confirmed. Each list holds addresses. */
export interface SincePending {
  /** The old cluster's config servers, if they form a quorum without this host. */
  readonly quorum: readonly string[]
  /** The servers of clusters that were recovered or restored in the meantime. */
  readonly rebuilt: readonly string[]
  /** The old cluster's config servers that do not answer. */
  readonly silent: readonly string[]
}

export async function surveySincePending({ replicaDir }: Survivor): Promise<SincePending> {
  const { replaces, successor } = readStateFile(join(replicaDir, INTENT_FILE), intentSchema)!
  if (replaces === undefined) return { quorum: [], rebuilt: [], silent: [] }
  const { formerAddresses } = successionOf([replicaDir, join(replicaDir, STAGING_DIR)])
  const { up, successors, silent } = await surveyCluster(replaces.clusterId, replaces.voters, formerAddresses)
  const rebuilt = successors.filter(({ clusterId }) => supersedes(clusterId, successor ?? replaces.clusterId))
  return { quorum: up.length >= replaces.quorum ? up : [], rebuilt: rebuilt.map(({ address }) => address), silent }
}

/**
 * Replaces the old data files with the new ones. It is safe to call again after an interruption. `beforeStart` runs
 * while a fence file in each directory still prevents the servers from starting.
 */
export async function finishRecovery(
  survivor: Survivor,
  beforeStart: (recovered: Recovered) => Promise<void>,
): Promise<Recovered> {
  const intent = join(survivor.replicaDir, INTENT_FILE)
  const { clusterId, oldDataDir, createsCa, formats = [] } = readStateFile(intent, intentSchema)!
  const recovered = { clusterId, oldDataDir, createsCa, formats }
  // The replica's directory comes last, because its fence marks the recovery as pending.
  const dirs = [survivor.configDir, survivor.replicaDir]
  await whileLocked(survivor, async () => {
    setFence(survivor.configDir, INTERRUPTED, 'recovery')
    for (const dir of dirs) await syncDirectory(dir)
    for (const dir of dirs) await exchange(dir, join(dir, oldDataDir))
    await beforeStart(recovered)
    for (const dir of dirs) {
      setFence(dir, undefined)
      await syncDirectory(dir)
    }
    rmSync(intent)
  })
  return recovered
}

async function whileLocked({ configDir, replicaDir }: Survivor, work: () => Promise<void>): Promise<void> {
  using locks = new DisposableStack()
  for (const dir of [configDir, replicaDir])
    locks.adopt(await lockDataDir(dir, 'coppice recover'), (lock) => lock.release())
  await work()
}

async function exchange(dir: string, oldDataDir: string): Promise<void> {
  if (!existsSync(join(oldDataDir, MOVED_FILE))) {
    makeDirectory(oldDataDir)
    for (const name of readdirSync(dir))
      if (isRegisterFile(name) || isReplicaFile(name)) renameSync(join(dir, name), join(oldDataDir, name))
    await syncDirectory(dir)
    writeFileSync(join(oldDataDir, MOVED_FILE), '', { flush: true })
    await syncDirectory(oldDataDir)
  }
  const staging = join(dir, STAGING_DIR)
  if (existsSync(staging)) await moveStaged(staging, dir)
  rmSync(staging, { recursive: true, force: true })
}
