// Checks an opened backup file, and takes the code of state machines out of it.
import type { BackupHead } from '@coppice/protocol'
import { BackupError, readBackup } from '@coppice/replica/server'
import { makeDirectory } from '@coppice/runtime'
import { codeInUse, writeArchive } from '../../machines/archive.ts'
import { missingInFile, type MissingItem } from './missing-keys.ts'
import { lackingGroups } from './omissions.ts'
import type { OpenedBackup } from './open-backup.ts'

/** Reads the whole file. `whole` is false if it lacks groups or values. Throws if it is damaged or cut off. */
export async function verifyBackup({
  groups,
  manifest,
}: OpenedBackup): Promise<{ heads: BackupHead[]; lost: MissingItem[]; whole: boolean }> {
  const heads: BackupHead[] = []
  let lost: MissingItem[] = []
  for await (const section of groups) {
    // A section lists its lost values only after it has been read.
    heads.push(await readBackup(section.bytes))
    lost = lost.concat(missingInFile(section.head.group, section.lost))
  }
  return { heads, lost, whole: lost.length === 0 && lackingGroups(manifest).length === 0 }
}

/**
 * Reads more than the start of the file only if that does not show whether values are missing. Returns undefined if the
 * file is damaged or cut off.
 */
export async function countLostValues(file: OpenedBackup): Promise<number | undefined> {
  if (file.manifest?.hasAllValues === true) return 0
  try {
    return (await verifyBackup(file)).lost.length
  } catch (error) {
    if (!(error instanceof BackupError)) throw error
    return undefined
  }
}

/** Writes one archive for each group that has a user-defined state machine, and returns their paths. */
export async function extractCode({ groups }: OpenedBackup, directory: string): Promise<string[]> {
  // The directory is created even if it stays empty, so that --machines can name it.
  makeDirectory(directory)
  const files: string[] = []
  for await (const section of groups) {
    const code = codeInUse(section.settings.code, section.head.version)
    if (code !== undefined) files.push(writeArchive(directory, section.head.group, code))
  }
  return files
}
