// Lists the scheduled backups of a location by their histories, for `backup ls` and for the commands that choose one.
import { ExitError, EXIT } from '../../base/exit.ts'
import { table } from '../../base/table.ts'
import { onOneLine } from '../../base/terminal.ts'
import { filesBelow, pathBelow } from '../storage/backup-file.ts'
import { contentOf, historiesOf, parseFileName, type History, type ScheduledFile } from '../storage/catalog.ts'
import { IdentityError } from '../storage/encryption.ts'
import { isDamage, withBackup, type ReadSettings } from './open-backup.ts'

export interface Listing {
  readonly location: string
  /** The history that was written to last is first. */
  readonly histories: readonly History[]
  /** The files of releases up to 0.3.0 whose header cannot be read, so that their history is unknown. */
  readonly unreadable: readonly (ScheduledFile & { readonly error: ExitError })[]
}

/** Reads only the names, and the headers of files from releases up to 0.3.0. */
export async function listBackups(settings: ReadSettings, location: string): Promise<Listing> {
  const files: ScheduledFile[] = []
  const unreadable: Listing['unreadable'][number][] = []
  for (const file of (await filesBelow(location)).sort().flatMap((path) => parseFileName(path, settings.group) ?? [])) {
    try {
      const content =
        file.content ??
        (await withBackup(settings, pathBelow(location, file.path), ({ head, manifest }) =>
          contentOf(head, manifest, (manifest?.omitted.length ?? 0) > 0),
        ))
      files.push({ ...file, content })
    } catch (error) {
      if (error instanceof IdentityError || isDamage(error)) unreadable.push({ ...file, error })
      // A running schedule may have removed the file since it was listed.
      else if (!(error instanceof ExitError && error.exitCode === EXIT.notFound)) throw error
    }
  }
  return { location, histories: historiesOf(files), unreadable }
}

export const takenAtOf = ({ atMs }: ScheduledFile): string => new Date(atMs).toISOString().replace('.000', '')

/** One line per history. */
export function describeHistories({ location, histories }: Listing): string {
  const rows = histories.map(({ cluster, files }) => {
    const newest = files[0]!
    return [onOneLine(cluster), files.length, takenAtOf(files.at(-1)!), takenAtOf(newest), newest.content.index]
  })
  const count = `${location} holds the backups of several clusters. The one that wrote last is first:`
  return `${count}\n${table(['CLUSTER', 'FILES', 'OLDEST', 'NEWEST', 'INDEX'], rows)}`
}
