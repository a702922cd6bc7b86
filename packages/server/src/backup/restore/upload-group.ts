// Sends one group of a backup file to the replica on which `group create --restore` starts the group.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { GroupName } from '@coppice/protocol'
import { withProgress } from '@coppice/replica/internal/helpers'
import { compactBackup, type GroupSection } from '@coppice/replica/server'
import { ExitError, EXIT } from '../../base/exit.ts'
import { showProgress, note } from '../../base/note.ts'
import { bundlesIn, codeInUse, writeArchive } from '../../machines/archive.ts'
import { loadMachine } from '../../machines/own-machine.ts'
import { describeDroppedHistory, missingInFile, reportMissing } from '../read/missing-keys.ts'
import type { OpenedBackup, ReadSettings } from '../read/open-backup.ts'
import { withBackups } from '../read/read-backups.ts'
import { inParts } from '../storage/parts.ts'

/**
 * The size of one piece of the upload. It is small, because a server aborts a request that takes more than five seconds
 * to arrive.
 */
const PIECE_BYTES = 1024 * 1024

/** The group that a backup file offers for a restore. */
export interface GroupInFile {
  /**
   * The module of the group's state machine and the group's target number of members, as recorded in the backup file.
   */
  readonly machine: string | undefined
  readonly wanted: number | undefined
  /** Passes the group's data to `send` in pieces. `to` is the id of the replica that receives them. */
  upload(to: string, send: (isFirst: boolean, piece: Uint8Array) => Promise<void>): Promise<void>
}

/**
 * Runs `work` with one group of a backup file: the group `source` if given, otherwise the file's only group, and
 * otherwise the group called `name`.
 */
export function withGroupInFile<T>(
  settings: ReadSettings,
  path: string,
  { name, source }: { readonly name: GroupName; readonly source: GroupName | undefined },
  work: (found: GroupInFile) => Promise<T>,
): Promise<T> {
  return withBackups(settings, [path], {}, async ([file]) => {
    const section = await sectionOf(file!, name, source)
    const { machine, wanted } = section.settings
    const upload: GroupInFile['upload'] = async (to, send) => {
      const show = (phrase: string): void => showProgress(`sending group ${name} to ${to}: ${phrase}`)
      const readable = loadable(section)
      // The progress is that of the decompressed data, which costs CPU time.
      const bytes = process.stderr.isTTY === true ? withProgress(readable, show) : readable
      let isFirst = true
      for await (const piece of inParts(bytes, PIECE_BYTES)) {
        await send(isFirst, piece)
        isFirst = false
      }
      reportMissing(missingInFile(name, section.lost))
      if (section.lost.length > 0) note(describeDroppedHistory(name))
    }
    return work({ machine, wanted, upload })
  })
}

async function sectionOf(file: OpenedBackup, name: GroupName, source: GroupName | undefined): Promise<GroupSection> {
  const groups = file.manifest?.groups ?? [file.head.group]
  const wanted = source ?? (groups.length === 1 ? groups[0]! : name)
  if (!groups.includes(wanted))
    throw new ExitError(
      EXIT.notFound,
      `${file.path} has no group ${wanted}. Choose one of ${groups.join(', ')} with --source`,
    )
  // Iterate by hand, because returning from a `for await` loop would close the file.
  const sections = file.groups[Symbol.asyncIterator]()
  for (;;) {
    const section = (await sections.next()).value as GroupSection
    if (section.head.group === wanted) return section
  }
}

/**
 * Yields the group's data in a form that a server can load. Servers never run code that they receive over the network,
 * and they may have only the newest version of a state machine. A log that spans several versions is therefore replayed
 * here, with the code from the backup file.
 */
async function* loadable({ head, settings, bytes }: GroupSection): AsyncGenerator<Uint8Array, void, void> {
  const code = codeInUse(settings.code, head.version)
  if (code === undefined || bundlesIn(code).length === 1) return yield* bytes
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'coppice-restore-'))
  yield* compactBackup(
    bytes,
    await loadMachine(writeArchive(scratch.path, head.group, code), scratch.path, { isolated: true }),
  )
}
