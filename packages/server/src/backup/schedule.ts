// Takes backups at regular intervals and keeps the newest ones. The file names determine when the next backup is due,
// so restarts do not change the schedule.
import { makeDirectory } from '@coppice/runtime'
import { filesBelow, isS3, pathBelow, removeFile, removeUnfinished } from './backup-file.js'

export interface Schedule {
  /** A directory or an S3 prefix. */
  readonly dir: string
  /** The name of the first group in each backup file. The file names start with this name. */
  readonly group: string
  readonly everyMs: number
  /** The number of files to keep. */
  readonly keep: number
}

/** A file that a schedule has written. */
export interface ScheduledFile {
  readonly name: string
  /** The start of the backup, in milliseconds since 1970. */
  readonly atMs: number
}

/** The delay before a failed backup is retried. It starts at FIRST_RETRY_MS and doubles up to MAX_RETRY_MS. */
const FIRST_RETRY_MS = 5_000
const MAX_RETRY_MS = 5 * 60_000
/** The longest delay that Node's timers accept. */
const MAX_TIMER_MS = 2 ** 31 - 1

/** Calls `takeBackup` with the path of a new file whenever one is due, until `signal` is aborted. */
export async function runSchedule(
  schedule: Schedule,
  takeBackup: (path: string) => Promise<void>,
  onFailure: (error: unknown) => void,
  signal: AbortSignal,
): Promise<void> {
  const { dir, group, everyMs } = schedule
  let retryMs = FIRST_RETRY_MS
  while (!signal.aborted) {
    try {
      const waitMs = untilNext(await backupsIn(schedule), everyMs)
      if (waitMs > 0) {
        await pause(waitMs, signal)
        continue
      }
      if (!isS3(dir)) makeDirectory(dir)
      await takeBackup(pathBelow(dir, nameOf(group, Date.now())))
      await removeOld(schedule)
      retryMs = FIRST_RETRY_MS
    } catch (error) {
      if (signal.aborted) return
      onFailure(error)
      await pause(Math.min(everyMs, retryMs), signal)
      retryMs = Math.min(2 * retryMs, MAX_RETRY_MS)
    }
  }
}

/**
 * Removes all but the newest `keep` files. It runs only after a successful backup, so a series of failures never
 * removes a good file.
 */
async function removeOld(schedule: Schedule): Promise<void> {
  const { dir, group, keep } = schedule
  const files = await backupsIn(schedule)
  for (const { name } of files.slice(0, -keep)) await removeFile(pathBelow(dir, name))
  await removeUnfinished(dir, (name) => (timeOf(name, group) ?? Infinity) < (files.at(-1)?.atMs ?? 0))
}

function untilNext(files: readonly ScheduledFile[], everyMs: number): number {
  const now = Date.now()
  // Files with a future time are ignored, so that setting the clock back does not stop the backups.
  const newest = files.findLast(({ atMs }) => atMs <= now)
  return newest === undefined ? 0 : newest.atMs + everyMs - now
}

/** The schedule's own files, oldest first. */
export async function backupsIn({ dir, group }: Pick<Schedule, 'dir' | 'group'>): Promise<ScheduledFile[]> {
  return scheduledFiles(await filesBelow(dir, 0), group)
}

/** The newest scheduled file in `dir` and in each of its subdirectories, as full paths. */
export async function newestBackupsBelow(dir: string, group: string): Promise<string[]> {
  const namesByFolder = new Map<string, string[]>()
  for (const path of await filesBelow(dir)) {
    const folder = path.slice(0, path.lastIndexOf('/') + 1)
    namesByFolder.set(folder, [...(namesByFolder.get(folder) ?? []), path.slice(folder.length)])
  }
  return [...namesByFolder].flatMap(([folder, names]) =>
    scheduledFiles(names, group)
      .slice(-1)
      .map(({ name }) => pathBelow(dir, folder + name)),
  )
}

function scheduledFiles(names: readonly string[], group: string): ScheduledFile[] {
  return names
    .flatMap((name) => {
      const atMs = timeOf(name, group)
      return atMs === undefined ? [] : [{ name, atMs }]
    })
    .sort((a, b) => a.atMs - b.atMs)
}

/**
 * Returns the name of a backup file. The time in the name has no colons, because some file systems do not allow them.
 */
function nameOf(group: string, ms: number): string {
  return `${group}-${new Date(ms).toISOString().slice(0, 19).replaceAll(':', '-')}Z.backup`
}

function timeOf(name: string, group: string): number | undefined {
  const [, prefix, day, time] = /^(.+)-(\d{4}-\d\d-\d\d)T(\d\d-\d\d-\d\d)Z\.backup$/.exec(name) ?? []
  const atMs = prefix === group ? Date.parse(`${day}T${time!.replaceAll('-', ':')}Z`) : NaN
  return Number.isNaN(atMs) ? undefined : atMs
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, Math.min(ms, MAX_TIMER_MS))
    signal.addEventListener('abort', end)
  })
}
