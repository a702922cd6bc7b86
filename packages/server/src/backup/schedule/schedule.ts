// Takes backups at regular intervals and removes the expired ones. The interval is measured by the monotonic clock.
// The wall clock is used only at the start, so that a restart does not cause an additional backup.
import { setTimeout as sleep } from 'node:timers/promises'
import { MAX_TIMER_MS, backoffMs, type ClusterId } from '@coppice/protocol'
import { makeDirectory } from '@coppice/runtime'
import { EXIT, exitCodeOf, messageOf } from '../../base/exit.ts'
import { backupAt, filesBelow, isS3, pathBelow, removeFile, removeUnfinished } from '../storage/backup-file.ts'
import { contentOf, expiredFiles, highestSequence, lastWritten, parseFileName } from '../storage/catalog.ts'
import type { BackupContent, ScheduledFile } from '../storage/catalog.ts'
import { LostValuesError } from '../read/missing-keys.ts'

export interface ScheduleOptions {
  /** A directory or an S3 prefix, which other schedules may share. */
  readonly location: string
  /** The folder in the location that this schedule writes to; '' for the location itself. */
  readonly folder: string
  /** The name of the first group in each backup file. The file names start with this name. */
  readonly group: string
  readonly everyMs: number
  /** The number of files to keep. */
  readonly keep: number
  /** The id of the cluster when the schedule starts, or undefined if it is not known yet. */
  cluster(): Promise<ClusterId | undefined>
  /** Writes a file with this sequence number into `dir`, under the name that `fileNameOf` gives it. Resolves with the id of its cluster. */
  takeBackup(dir: string, sequence: number): Promise<ClusterId>
  /** Receives the files before each backup, and returns the time by which to postpone it. If it throws, the backup fails. */
  holdMs?(files: readonly ScheduledFile[]): number
  onFailure(error: unknown): void
  /** Receives the reason why old files remain. The backup itself has not failed. */
  onWarning(message: string): void
  /** Receives the files of the whole location whenever they have been listed. */
  onListed?(files: readonly ScheduledFile[], cluster: ClusterId): void
}

/** The delay before a failed backup is retried. It starts at FIRST_RETRY_MS and doubles up to MAX_RETRY_MS. */
const FIRST_RETRY_MS = 5_000
const MAX_RETRY_MS = 5 * 60_000

export class Schedule {
  readonly #options: ScheduleOptions
  readonly #dir: string
  /** The headers of files whose names lack the content, by path. Undefined for a file that cannot be read. */
  readonly #headers = new Map<string, BackupContent | undefined>()
  /** When the next backup is due, by the monotonic clock. */
  #dueMs = 0

  constructor(options: ScheduleOptions) {
    this.#options = options
    this.#dir = pathBelow(options.location, options.folder)
  }

  /** Takes a backup whenever one is due, until `signal` is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { everyMs, onFailure } = this.#options
    let failures = 0
    await this.#resume().catch(onFailure)
    while (!signal.aborted) {
      try {
        const waitMs = this.#dueMs - performance.now()
        if (waitMs > 0) {
          await sleep(Math.min(waitMs, MAX_TIMER_MS), undefined, { signal })
          continue
        }
        await this.backUp()
        failures = 0
      } catch (error) {
        if (signal.aborted) return
        onFailure(error)
        const retryMs = backoffMs(failures++, FIRST_RETRY_MS, Math.min(everyMs, MAX_RETRY_MS))
        this.#dueMs = Math.max(this.#dueMs, performance.now() + retryMs)
      }
    }
  }

  /** Takes one backup. Complete files are removed only after it has succeeded, so a series of failures removes none. */
  async backUp(): Promise<void> {
    const { location, group, everyMs, takeBackup, onListed } = this.#options
    const nextDueMs = performance.now() + everyMs
    const before = await this.#list()
    const holdMs = this.#options.holdMs?.(before) ?? 0
    if (holdMs > 0) return void (this.#dueMs = performance.now() + holdMs)
    const sequence = highestSequence(before) + 1
    if (!isS3(location)) makeDirectory(this.#dir)
    const cluster = await takeBackup(this.#dir, sequence).catch(async (error: unknown) => {
      if (exitCodeOf(error) !== EXIT.incomplete) throw error
      // The file was written without some groups or values. Quick retries would fill the location with such files.
      this.#dueMs = nextDueMs
      if (error instanceof LostValuesError) await this.#removeOldPartial(error.cluster)
      throw error
    })
    this.#dueMs = nextDueMs
    const files = await this.#list()
    onListed?.(files, cluster)
    await this.#removeExpired(files, cluster)
    await removeUnfinished(this.#dir, (name) => {
      const file = name.includes('/') ? undefined : parseFileName(name, group)
      return file !== undefined && file.content?.cluster === cluster && file.sequence <= sequence
    }).catch((error: unknown) => this.#options.onWarning(`unfinished backups cannot be removed: ${messageOf(error)}`))
  }

  /** A lost value makes every backup partial until its key is written, so partial files replace each other. */
  async #removeOldPartial(cluster: ClusterId): Promise<void> {
    const partial = (await this.#list()).filter((file) => file.content?.isPartial === true)
    await this.#removeExpired(partial, cluster)
  }

  /** A file that cannot be removed, such as a locked one, does not keep the others. */
  async #removeExpired(files: readonly ScheduledFile[], cluster: ClusterId): Promise<void> {
    const { location, folder, keep, onWarning } = this.#options
    const errors: unknown[] = []
    for (const { path } of expiredFiles(files, folder, cluster, keep))
      await removeFile(pathBelow(location, path)).catch((error: unknown) => errors.push(error))
    const count = `${errors.length} expired backup${errors.length === 1 ? '' : 's'}`
    if (errors.length > 0) onWarning(`${count} cannot be removed: ${messageOf(errors[0])}`)
  }

  /** Continues the interval of the last file that this schedule wrote before it was restarted. */
  async #resume(): Promise<void> {
    const cluster = await this.#options.cluster()
    if (cluster === undefined) return
    const files = await this.#list()
    this.#options.onListed?.(files, cluster)
    const ageMs = Date.now() - (lastWritten(files, this.#options.folder, cluster)?.atMs ?? -Infinity)
    // A file from the future was written under another clock, and says nothing about its age.
    if (ageMs >= 0) this.#dueMs = performance.now() + this.#options.everyMs - ageMs
  }

  async #list(): Promise<ScheduledFile[]> {
    const { location, folder, group } = this.#options
    const paths = await filesBelow(location).catch(async (error: unknown) => {
      // A host may have access to its own folder only.
      if (exitCodeOf(error) !== EXIT.auth && (error as NodeJS.ErrnoException).code !== 'EACCES') throw error
      return (await filesBelow(this.#dir, 0)).map((name) => (folder === '' ? name : `${folder}/${name}`))
    })
    const files = paths.flatMap((path) => parseFileName(path, group) ?? [])
    for (const { path, content } of files)
      if (content === undefined && !this.#headers.has(path))
        this.#headers.set(path, await readContent(pathBelow(location, path)))
    return files.map((file) => ({ ...file, content: file.content ?? this.#headers.get(file.path) }))
  }
}

/** Returns undefined if the file is encrypted, damaged or inaccessible. It then has no known owner, and is kept. */
async function readContent(path: string): Promise<BackupContent | undefined> {
  const { openBackupFile } = await import('@coppice/replica/server')
  const bytes = backupAt(path)[Symbol.asyncIterator]()
  try {
    const { manifest, groups } = await openBackupFile({ [Symbol.asyncIterator]: () => bytes })
    for await (const { head } of groups) return contentOf(head, manifest, (manifest?.omitted.length ?? 0) > 0)
    return undefined
  } catch {
    return undefined
  } finally {
    await bytes.return?.()
  }
}
