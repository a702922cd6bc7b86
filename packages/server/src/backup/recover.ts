// Carries out a recovery plan (PROTOCOL P8). The new data files are built beside the old ones, and writing a journal
// file commits the recovery. An interruption before that point changes nothing. After an interruption beyond that
// point, the servers refuse to start until `finishRecovery` has replaced the old data files. The old data files are
// kept.
import { existsSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { foundRegister } from '@coppice/configsvc/server'
import { successorId, type ClusterId } from '@coppice/protocol'
import { makeDirectory } from '@coppice/runtime'
import { lockDataDir, setFence } from '@coppice/runtime/server'
import { z } from 'zod'
import { readStateFile, writeStateFile } from '../base/state-file.js'
import { syncDirectory } from './backup-file.js'
import type { RecoveryPlan, Survivor } from './recovery-plan.js'
import { foundedGroups, moveStaged, restoreGroups } from './restore-groups.js'
import type { GroupSource, RestoreOptions } from './restore-groups.js'

const STAGING_DIR = 'recovery-staging'
const JOURNAL_FILE = 'recovery.json'
/** A marker file that is created in the directory of the old stores once all of them have been moved there. */
const MOVED_FILE = 'complete'
/** The entries of a data directory that belong to the old cluster. Certificates and logs stay in place. */
const OLD_DATA = /^(register|replica\.lmdb|log$|groups$|time$)/

const journalSchema = z.object({ format: z.literal(1), clusterId: z.string(), oldDataDir: z.string() })

export interface Recovered {
  readonly clusterId: ClusterId
  /** The name of the subdirectory, in both data directories, that holds the old stores. */
  readonly oldDataDir: string
}

/**
 * Builds the new data files in staging directories, and commits the recovery by writing the journal. The caller must
 * call `finishRecovery` next.
 */
export async function prepareRecovery(plan: RecoveryPlan, options: Pick<RestoreOptions, 'mergeables'>): Promise<void> {
  const { configDir, replicaDir, configServer, replica, zone, lossless, removedGroups } = plan
  const clusterId = successorId(plan.clusterId, Date.now(), Math.random())
  const stagingDirs = [configDir, replicaDir].map((dir) => join(dir, STAGING_DIR)) as [string, string]
  const clear = (): void => stagingDirs.forEach((dir) => rmSync(dir, { recursive: true, force: true }))
  clear()
  try {
    const target = { ...options, id: replica.id, directory: stagingDirs[1], clusterId, lossless }
    const restored = await restoreGroups(sourcesOf(plan), target)
    const groups = foundedGroups(restored, { address: replica.address, zone }, `recovered from ${replica.id}`)
    const founding = { clusterId, groups, removedGroups, formerConfigServers: plan.retired }
    await foundRegister(stagingDirs[0], configServer, founding)
    for (const dir of [...stagingDirs, configDir]) await syncDirectory(dir)
  } catch (error) {
    clear()
    throw error
  }
  const oldDataDir = `before-recovery-${new Date().toISOString().replaceAll(/[-:.]/g, '')}`
  writeStateFile(join(replicaDir, JOURNAL_FILE), { format: 1, clusterId, oldDataDir })
  await syncDirectory(replicaDir)
}

async function* sourcesOf({ groups }: RecoveryPlan): AsyncGenerator<GroupSource, void, void> {
  for (const { group, store, settings, reservedEpoch } of groups)
    yield { head: { group, epoch: reservedEpoch, version: store.version }, settings, bytes: store.backup() }
}

/** Whether a recovery has been committed and not finished. */
export function hasPendingRecovery({ replicaDir }: Survivor): boolean {
  return existsSync(join(replicaDir, JOURNAL_FILE))
}

/**
 * Replaces the old data files with the new ones. It is safe to call again after an interruption. `beforeStart` runs
 * while a fence file in each directory still prevents the servers from starting.
 */
export async function finishRecovery(survivor: Survivor, beforeStart: () => Promise<void>): Promise<Recovered> {
  const journal = join(survivor.replicaDir, JOURNAL_FILE)
  const { clusterId, oldDataDir } = readStateFile(journal, journalSchema)!
  const dirs = [survivor.configDir, survivor.replicaDir]
  const locks = []
  try {
    for (const dir of dirs) locks.push(await lockDataDir(dir, 'coppice recover'))
    for (const dir of dirs) setFence(dir, 'a recovery was interrupted. Run "coppice recover" again to complete it')
    for (const dir of dirs) await exchange(dir, join(dir, oldDataDir))
    await beforeStart()
    for (const dir of dirs) setFence(dir, undefined)
    rmSync(journal)
    for (const dir of dirs) await syncDirectory(dir)
  } finally {
    for (const lock of locks) lock.release()
  }
  return { clusterId, oldDataDir }
}

async function exchange(dir: string, oldDataDir: string): Promise<void> {
  if (!existsSync(join(oldDataDir, MOVED_FILE))) {
    makeDirectory(oldDataDir)
    for (const name of readdirSync(dir)) if (OLD_DATA.test(name)) renameSync(join(dir, name), join(oldDataDir, name))
    await syncDirectory(dir)
    writeFileSync(join(oldDataDir, MOVED_FILE), '', { flush: true })
    await syncDirectory(oldDataDir)
  }
  const staging = join(dir, STAGING_DIR)
  if (existsSync(staging)) await moveStaged(staging, dir)
  rmSync(staging, { recursive: true, force: true })
}
