// Restores backup files into the directory of a new cluster's first replica, for `restore`, `dev` and `init`.
import type { ClusterId, Release } from '@coppice/protocol'
import { ExitError, EXIT } from '../../base/exit.ts'
import { note } from '../../base/note.ts'
import { loadMergeables } from '../../machines/mergeables.ts'
import { describeDroppedHistory, missingInState, reportMissing, type MissingItem } from '../read/missing-keys.ts'
import { missingGroups } from '../read/omissions.ts'
import type { OpenedBackup, ReadSettings } from '../read/open-backup.ts'
import { withBackups } from '../read/read-backups.ts'
import { restoreDirectory, type RestoredGroup, type GroupSource } from './restore-groups.ts'

/** The operator's settings of the servers that will run on the restored data. */
export interface RestoreSettings extends ReadSettings {
  readonly machine?: string | undefined
  readonly machines?: string | undefined
  readonly mergeables?: string | undefined
  readonly acceptMachineChange?: readonly string[] | undefined
}

/** The replica that receives the data. */
export interface RestoreTarget {
  readonly id: string
  /** The replica's data directory. */
  readonly directory: string
  /** The group that the replica is started for. Default: the first group of the file. */
  readonly group?: string
  readonly above?: number | undefined
  readonly keepExpired?: boolean | undefined
  readonly readableBy?: Release | undefined
  readonly clusterId?: ClusterId
}

export function restoreInto(settings: RestoreSettings, path: string, target: RestoreTarget): Promise<RestoredGroup[]> {
  return withBackups(settings, [path], {}, (files) => restoreFiles(settings, files, target))
}

/**
 * Restores the groups of all files. If the target names a group, that group must be the first one in the first file.
 */
export async function restoreFiles(
  settings: RestoreSettings,
  files: readonly OpenedBackup[],
  { group, ...target }: RestoreTarget,
): Promise<RestoredGroup[]> {
  const { path, head, manifest: first } = files[0]!
  if (group !== undefined && head.group !== group)
    throw new ExitError(
      EXIT.conditionNotMet,
      `${path} holds group ${head.group}, not ${group}. Add it to a running cluster with "coppice group create ${head.group} --restore FILE"`,
    )
  const { machine, machines, acceptMachineChange: acceptedChanges } = settings
  const mergeables = await loadMergeables(settings.mergeables)
  async function* groups(): AsyncGenerator<GroupSource, void, void> {
    for (const file of files) yield* file.groups
  }
  const restored = await restoreDirectory(groups(), {
    ...target,
    machine,
    machines,
    acceptedChanges,
    mergeables,
  })
  if (first?.certificateNames !== undefined) {
    // The replica passes the names to the config servers as soon as the cluster has certificates.
    const { changedNames, storeNames } = await import('../../security/authority/settings/names.ts')
    storeNames(target.directory, changedNames([], first.certificateNames))
  }
  if (head.clientTrust !== undefined) {
    const { restoredTrust, storeClientTrust } = await import('../../security/authority/settings/client-trust.ts')
    storeClientTrust(target.directory, restoredTrust(head.clientTrust))
  }
  for (const omitted of files.flatMap(({ manifest }) => manifest?.omitted ?? []))
    if (restored.every((each) => each.group !== omitted.group))
      note(`group ${omitted.group} is not restored, because it is not in the file: ${omitted.reason}`)
  const missing = files.flatMap(({ manifest }) => missingGroups(manifest))
  if (missing.some((name) => restored.every((each) => each.group !== name))) process.exitCode = EXIT.incomplete
  reportMissing(lostIn(restored))
  for (const { group, loss } of restored) if (loss.dropsHistory) note(describeDroppedHistory(group))
  return restored
}

export function lostIn(groups: readonly RestoredGroup[]): MissingItem[] {
  return groups.flatMap(({ group, loss }) => missingInState(group, loss))
}

/** One line per group. */
export function describeRestored(groups: readonly RestoredGroup[]): string {
  const lines = groups.map(
    ({ group, backup, index, meta }) =>
      `${meta.id} holds group ${group} of cluster ${backup.cluster} up to index ${backup.index}, and continues at index ${index}`,
  )
  return lines.join('\n')
}
