// The reasons for which a backup's manifest omits a group. Stored files hold these texts, so they must not change.
import type { BackupManifest, GroupName } from '@coppice/protocol'

export const NOT_STARTED = 'the group has not started yet'

export function notSelected(selected: GroupName): string {
  return `--group ${selected} was given`
}

/** The groups with data that the file lacks, for any reason. */
export function lackingGroups(manifest: BackupManifest | undefined): GroupName[] {
  return manifest?.omitted.filter(({ reason }) => reason !== NOT_STARTED).map(({ group }) => group) ?? []
}

/** The groups with data that the file lacks although it was meant to have them. */
export function missingGroups(manifest: BackupManifest | undefined): GroupName[] {
  const isSelection = manifest?.omitted.some(({ reason }) => reason === notSelected(manifest.groups[0]!))
  return isSelection === true ? [] : lackingGroups(manifest)
}
