// Opens what the operator names as a backup: a file, or a location of scheduled backups.
import type { GroupSection } from '@coppice/replica/server'
import { ExitError, EXIT } from '../../base/exit.ts'
import { isDirectory } from '../storage/backup-file.ts'
import { chooseToExamine, chooseToRestore, type Choice, type RestoreIntent } from './choose-backup.ts'
import { openBackup, withBackup, withFileName, type OpenedBackup, type ReadSettings } from './open-backup.ts'

/** Runs `work` with one file, exactly as it is stored. */
export async function withBackupToExamine<T>(
  settings: ReadSettings,
  given: string,
  work: (file: OpenedBackup) => Promise<T>,
): Promise<T> {
  const path = isDirectory(given) ? await chooseToExamine(settings, given) : given
  return withBackup(settings, path, (file) => work(ofWantedCluster(settings, file)))
}

/** Runs `work` with the backups to restore. The backup for a location may be assembled from several of its files. */
export async function withBackups<T>(
  settings: ReadSettings,
  paths: readonly string[],
  intent: RestoreIntent,
  work: (files: OpenedBackup[]) => Promise<T>,
): Promise<T> {
  const opened: OpenedBackup[] = []
  let reading = paths[0]!
  const open = async (path: string): Promise<OpenedBackup> => {
    opened.push(await openBackup(settings, (reading = path)))
    return ofWantedCluster(settings, opened.at(-1)!)
  }
  const assemble = async ({ path, additions, authority }: Choice): Promise<OpenedBackup> => {
    const file = await open(path)
    async function* groups(): AsyncGenerator<GroupSection, void, void> {
      reading = path
      yield* file.groups
      for (const [group, other] of additions)
        for await (const section of (await open(other)).groups) if (section.head.group === group) yield section
    }
    const manifest = file.manifest && {
      ...file.manifest,
      groups: [...file.manifest.groups, ...additions.keys()],
      omitted: file.manifest.omitted.filter(({ group }) => !additions.has(group)),
      authority: file.manifest.authority ?? authority,
    }
    return { ...file, manifest, groups: groups() }
  }
  try {
    const files: OpenedBackup[] = []
    for (const path of paths) {
      const choice = isDirectory(path) ? await chooseToRestore(settings, path, intent) : { path, additions: new Map() }
      files.push(await assemble(choice))
    }
    return await work(files)
  } catch (error) {
    throw withFileName(error, reading)
  } finally {
    for (const file of opened) await file.close()
  }
}

function ofWantedCluster({ backupCluster }: ReadSettings, file: OpenedBackup): OpenedBackup {
  if (backupCluster === undefined || backupCluster === file.head.cluster) return file
  throw new ExitError(
    EXIT.conditionNotMet,
    `${file.path} is a backup of cluster ${file.head.cluster}, not of ${backupCluster}`,
  )
}
