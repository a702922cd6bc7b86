// Backups at regular times, into a directory that keeps the newest ones. When the next one is due is
// seen by the names that are there, so it makes no difference how often the process is started.
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makeDirectory } from '@coppice/runtime'
import { UNFINISHED_ENDING } from './backup-file.js'

export interface Schedule {
  readonly dir: string
  readonly group: string
  readonly everyMs: number
  /** How many are kept. */
  readonly keep: number
}

/** One that is there. */
export interface Kept {
  readonly name: string
  /** When it was begun, ms since 1970. */
  readonly atMs: number
}

const ENDING = '.backup'
/** What is left of one whose process was killed. */
const UNFINISHED = `${ENDING}${UNFINISHED_ENDING}`
/** After a failure the next attempt comes no later than this. */
const RETRY_MS = 5 * 60_000

/**
 * Calls `back` with the path of a new file when one is due, until `signal` ends it; `onFailure` hears of
 * each attempt that failed.
 */
export async function runSchedule(
  schedule: Schedule,
  back: (path: string) => Promise<void>,
  onFailure: (error: unknown) => void,
  signal: AbortSignal,
): Promise<void> {
  const { dir, group, everyMs } = schedule
  while (!signal.aborted) {
    try {
      const waitMs = untilNext(await backupsIn(schedule), everyMs)
      if (waitMs > 0) {
        await pause(waitMs, signal)
        continue
      }
      makeDirectory(dir)
      await back(join(dir, `${group}-${textOf(Date.now())}${ENDING}`))
      await removeOld(schedule)
    } catch (error) {
      if (signal.aborted) return
      onFailure(error)
      await pause(Math.min(everyMs, RETRY_MS), signal)
    }
  }
}

async function removeOld(schedule: Schedule): Promise<void> {
  const whole = await backupsIn(schedule)
  const newest = whole.at(-1)
  if (newest === undefined) return
  const begun = (await backupsIn(schedule, UNFINISHED)).filter(({ atMs }) => atMs < newest.atMs)
  for (const { name } of [...whole.slice(0, -schedule.keep), ...begun])
    await rm(join(schedule.dir, name), { force: true })
}

function untilNext(kept: readonly Kept[], everyMs: number): number {
  const newest = kept.at(-1)
  // A clock that was set back must not stop them.
  return newest === undefined ? 0 : Math.min(newest.atMs + everyMs - Date.now(), everyMs)
}

/** Oldest first; other files are left alone. */
export async function backupsIn({ dir, group }: Pick<Schedule, 'dir' | 'group'>, ending = ENDING): Promise<Kept[]> {
  return (await namesIn(dir))
    .flatMap((name) => {
      if (!name.startsWith(`${group}-`) || !name.endsWith(ending)) return []
      const text = name.slice(group.length + 1, -ending.length)
      const atMs = Date.parse(text.replace(/T(\d\d)-(\d\d)-(\d\d)Z$/, 'T$1:$2:$3Z'))
      return Number.isNaN(atMs) ? [] : [{ name, atMs }]
    })
    .sort((a, b) => a.atMs - b.atMs)
}

async function namesIn(dir: string): Promise<string[]> {
  try {
    return await readdir(dir)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return []
    throw error
  }
}

/** A date that may be a part of a file's name everywhere. */
function textOf(ms: number): string {
  return new Date(ms)
    .toISOString()
    .replace(/\.\d+Z$/, 'Z')
    .replaceAll(':', '-')
}

/** Node's timers take no more. */
const LONGEST_PAUSE_MS = 2 ** 31 - 1

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, Math.min(ms, LONGEST_PAUSE_MS))
    signal.addEventListener('abort', end)
  })
}
