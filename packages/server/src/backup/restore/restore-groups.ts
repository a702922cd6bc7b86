// Turns the groups of a backup, or of a surviving replica, into the data directory of a new cluster's first replica.
import { cpSync, existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { paramsOfNewGroup, PREVIOUS, previousReads } from '@coppice/protocol'
import type { BackupHead, ClusterId, GroupName, GroupSettings, Index, NodeId, Release } from '@coppice/protocol'
import type { FoundedGroup } from '@coppice/configsvc'
import { markCodeReplaceable } from '@coppice/machine'
import { hasOutcomes, type ReplicaMeta } from '@coppice/replica'
import type { Loss } from '@coppice/replica/internal/helpers'
import { beginRestore, endRestore, groupDirectory, refuseExistingStore, restoreReplica } from '@coppice/replica/server'
import { writeGroup, type GroupSection, type MakeMachine } from '@coppice/replica/server'
import { makeDirectory } from '@coppice/runtime'
import type { Mergeable } from '@coppice/vkv/core'
import { vkvParts } from '@coppice/vkv/server'
import { syncDirectory } from '@coppice/runtime/server'
import { GIT_IGNORE_FILE, makeDataDir } from '@coppice/runtime/internal/helpers'
import { ExitError, EXIT } from '../../base/exit.ts'
import { endProgress, note, showProgress } from '../../base/note.ts'
import { archiveNameOf, ARCHIVES_DIR, codeInUse, storeCode, writeArchive } from '../../machines/archive.ts'
import { fileIn } from '../../machines/make-group.ts'
import { loadMachine } from '../../machines/own-machine.ts'
import { noteExpired } from '../read/missing-keys.ts'

/**
 * The subdirectory into which a restore writes first, so that a corrupt backup file leaves the data directory
 * unchanged.
 */
const STAGING_DIR = 'restore-staging'

/** A group's state with its settings. `epoch` is the highest epoch that the old cluster is known to have reserved. */
export interface GroupSource extends Omit<GroupSection, 'format' | 'head' | 'lost'> {
  readonly head: Pick<BackupHead, 'group' | 'epoch'> & { readonly version: string | undefined }
}

export interface RestoreOptions {
  readonly id: NodeId
  readonly directory: string
  /** The module of the first group's state machine. Default: the code in the backup, or the key-value store. */
  readonly machine?: string | undefined
  /** The directory with the modules of additional groups whose code is not in the backup. */
  readonly machines?: string | undefined
  readonly acceptedChanges?: readonly string[] | undefined
  readonly mergeables?: readonly Mergeable[] | undefined
  readonly above?: Index | undefined
  /** Refuses a group whose data format this release cannot read. A restore never changes that format. */
  readonly readableBy?: Release | undefined
  readonly keepExpired?: boolean | undefined
  /**
   * The id of the new cluster, if the config service's initial state is created together with the replica's data (P8).
   */
  readonly clusterId?: ClusterId | undefined
  /** True if no acknowledged write is missing in any group. */
  readonly lossless?: boolean | undefined
}

export interface RestoredGroup {
  readonly group: GroupName
  readonly settings: GroupSettings
  readonly backup: BackupHead
  /** The first index of the new log. */
  readonly index: Index
  readonly meta: ReplicaMeta
  readonly format: string
  readonly loss: Loss
  readonly expired: number
}

/** Restores groups into a directory that holds no replica data yet. Either all groups are restored, or none. */
export async function restoreDirectory(
  groups: AsyncIterable<GroupSource>,
  options: RestoreOptions,
): Promise<RestoredGroup[]> {
  const { directory } = options
  refuseExistingStore(directory)
  makeDataDir(directory)
  const staging = join(directory, STAGING_DIR)
  rmSync(staging, { recursive: true, force: true })
  makeDirectory(staging)
  try {
    // Keep the compiled state machines that are already in the directory. Backup files of format 1 contain no code, so
    // the operator may have copied the compiled older versions here.
    const bundles = join(directory, 'machine')
    if (existsSync(bundles)) cpSync(bundles, join(staging, 'machine'), { recursive: true })
    const restored = await restoreGroups(groups, { ...options, directory: staging })
    beginRestore(directory)
    await moveStaged(staging, directory)
    endRestore(directory)
    return restored
  } finally {
    rmSync(staging, { recursive: true, force: true })
  }
}

/**
 * Moves the entries of `staging` into `directory`, replacing entries of the same name. It is safe to call again after
 * an interruption.
 */
export async function moveStaged(staging: string, directory: string): Promise<void> {
  for (const name of readdirSync(staging).filter((each) => !each.startsWith('LOCK') && each !== GIT_IGNORE_FILE)) {
    rmSync(join(directory, name), { recursive: true, force: true })
    renameSync(join(staging, name), join(directory, name))
  }
  await syncDirectory(directory)
}

/**
 * Restores the groups in order. The first becomes the replica's first group, and the others become its additional
 * groups.
 */
export async function restoreGroups(
  groups: AsyncIterable<GroupSource>,
  options: RestoreOptions,
): Promise<RestoredGroup[]> {
  const { id, directory, above, clusterId, lossless, acceptedChanges, mergeables } = options
  const restored: RestoredGroup[] = []
  for await (const { head, settings, bytes } of groups) {
    const { group } = head
    if (restored.some((each) => each.group === group))
      throw new ExitError(EXIT.usage, `group ${group} is in more than one of the backup files`)
    const within = restored[0]?.meta.storeId
    const dataDir = within === undefined ? directory : groupDirectory(directory, group)
    const code = codeInUse(settings.code, head.version)
    if (code !== undefined) storeCode(dataDir, code)
    if (code !== undefined && hasOutcomes(head.version)) markCodeReplaceable(join(dataDir, 'machine'))
    const archive = code && writeArchive(join(directory, ARCHIVES_DIR), group, code)
    const module =
      (within === undefined ? options.machine : undefined) ??
      archive ??
      (settings.machine && fileIn(options.machines, settings.machine, id))
    const machine: MakeMachine =
      module === undefined
        ? vkvParts({ mergeables }).machine
        : await loadMachine(module, dataDir, { acceptedChanges, isolated: true, warn: note })
    const founds = clusterId === undefined ? undefined : { clusterId, afterEpoch: head.epoch }
    const placement = { within, founds, lossless }
    const replica = await restoreReplica({
      backup: bytes,
      dataDir,
      id,
      machine,
      above,
      keepExpired: options.keepExpired,
      report: note,
      onProgress: showProgress,
      placement,
    }).finally(endProgress)
    if (options.readableBy === PREVIOUS.release && !previousReads(replica.format))
      throw new ExitError(
        EXIT.conditionNotMet,
        `nothing was restored: group ${group} has the data format ${replica.format}, which ${PREVIOUS.release} cannot read. Restore an older backup, or leave out --hold-version`,
      )
    if (within !== undefined)
      writeGroup(directory, group, {
        wanted: settings.wanted,
        machine: settings.machine ?? (code && archiveNameOf(group)),
      })
    noteExpired(group, replica.expired)
    restored.push({ group, settings, ...replica })
  }
  return restored
}

/** Builds the config service's initial entries for groups that were restored with a `clusterId`. */
export function foundedGroups(
  groups: readonly RestoredGroup[],
  replica: { readonly address: string; readonly zone?: string | undefined },
  detail: string,
): FoundedGroup[] {
  const { address, zone } = replica
  return groups.map(({ group, settings, meta: { id, storeId, epoch, checkpointId, start } }) => ({
    group,
    replica: { id, storeId, address, ...(zone === undefined ? {} : { zone }) },
    epoch,
    checkpointId,
    start,
    // If the backup has no settings, the first group starts with one member and grows as in a new cluster. The other
    // groups get a target size of three members.
    wanted: settings.wanted ?? (group === groups[0]!.group ? 1 : 3),
    hasStandbys: settings.hasStandbys,
    params: settings.params ?? paramsOfNewGroup(),
    detail,
  }))
}
