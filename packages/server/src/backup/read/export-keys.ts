// Reads the keys of one group from a backup, without a cluster.
import type { KeyRecord } from '@coppice/vkv/internal'
import { ExitError, EXIT } from '../../base/exit.ts'
import { codeInUse } from '../../machines/archive.ts'
import { loadMergeables } from '../../machines/mergeables.ts'
import { withKeysOfBackup } from './backup-keys.ts'
import { reportMissing } from './missing-keys.ts'
import type { ReadSettings } from './open-backup.ts'
import { withBackupToExamine } from './read-backups.ts'

/** Without a selected group, the keys are those of the file's first group. Resolves with the exit code. */
export async function exportFromBackup(
  settings: ReadSettings & { readonly groupGiven?: boolean; readonly mergeables?: string | undefined },
  path: string,
  prefix: string,
  write: (pages: AsyncIterable<readonly KeyRecord[]>, queues: readonly Uint8Array[]) => Promise<number>,
): Promise<number> {
  const mergeables = await loadMergeables(settings.mergeables)
  return withBackupToExamine(settings, path, async (file) => {
    const group = settings.groupGiven === true ? settings.group : file.head.group
    for await (const section of file.groups) {
      if (section.head.group !== group) continue
      if (codeInUse(section.settings.code, section.head.version) !== undefined)
        throw new ExitError(EXIT.usage, `group ${group} has a user-defined state machine, and no keys`)
      return withKeysOfBackup(section, Buffer.from(prefix), mergeables, async (pages, queues, lost) => {
        const code = await write(pages, queues)
        reportMissing(lost)
        return lost.length === 0 ? code : EXIT.incomplete
      })
    }
    const groups = file.manifest?.groups ?? [file.head.group]
    throw new ExitError(EXIT.notFound, `${file.path} has no group ${group}; its groups are ${groups.join(', ')}`)
  })
}
