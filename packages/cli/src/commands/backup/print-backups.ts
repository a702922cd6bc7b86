// coppice backup ls: prints the scheduled backups of a location.
import { isDirectory, isS3, pathBelow } from '@coppice/server/internal/backup'
import { listBackups, takenAtOf } from '@coppice/server/internal/backup/operations'
import { EXIT, ExitError } from '@coppice/server/internal/base'
import { note, onOneLine, print, printJson, table } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'

export async function printBackups(settings: Settings, location: string): Promise<void> {
  if (!isS3(location) && !isDirectory(location)) throw new ExitError(EXIT.notFound, `${location} is not a directory`)
  const listing = await listBackups(settings, location)
  const histories = listing.histories.filter(({ cluster }) => cluster === (settings.backupCluster ?? cluster))
  const unreadable = listing.unreadable.map(({ path, error }) => ({
    file: pathBelow(location, path),
    error: error.message,
  }))
  if (settings.output === 'json') {
    const described = histories.map(({ cluster, files }) => ({
      cluster,
      files: files.map((file) => {
        const { epoch, index, hasCaKey: caKey, isPartial: partial } = file.content
        const { path, sequence } = file
        return { file: pathBelow(location, path), takenAt: takenAtOf(file), sequence, epoch, index, caKey, partial }
      }),
    }))
    return printJson({ histories: described, unreadable })
  }
  const rows = histories.flatMap(({ cluster, files }) =>
    files.map((file) => {
      const { epoch, index, hasCaKey, isPartial } = file.content
      const facts = [takenAtOf(file), epoch, index, hasCaKey ? 'yes' : 'no', isPartial ? 'some' : 'all']
      return [onOneLine(cluster), ...facts, onOneLine(pathBelow(location, file.path))]
    }),
  )
  if (rows.length > 0) print(table(['CLUSTER', 'TAKEN', 'EPOCH', 'INDEX', 'CA KEY', 'GROUPS', 'FILE'], rows))
  else if (unreadable.length === 0) note(`${location} holds no such backups`)
  for (const { error } of unreadable) note(onOneLine(error))
}
