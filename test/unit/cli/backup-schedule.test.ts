// Backups at regular times: what is due is seen by the names in the directory.
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { runSchedule } from '../../../packages/server/src/backup/schedule.js'

const HOUR_MS = 3_600_000
const dir = mkdtempSync(join(tmpdir(), 'coppice-schedule-'))
afterEach(() => rmSync(dir, { recursive: true, force: true }))

/** Ends the schedule when it has nothing more to do in this turn. */
async function once(back: (path: string) => Promise<void>): Promise<unknown[]> {
  const ended = new AbortController()
  const failures: unknown[] = []
  const ending = async (path: string): Promise<void> => {
    setImmediate(() => ended.abort())
    await back(path)
  }
  const schedule = { dir, group: 'main', everyMs: HOUR_MS, keep: 2 }
  await runSchedule(schedule, ending, (error) => failures.push(error), ended.signal)
  return failures
}

test('schedule_keepsTheNewestOfItsGroup_leavesOtherFilesAlone_andGoesOnAfterAFailure', async () => {
  const old = ['01', '02', '03'].map((day) => `main-2026-01-${day}T00-00-00Z.backup`)
  // Its process was killed.
  writeFileSync(join(dir, 'main-2026-01-01T00-00-00Z.backup.unfinished'), '')
  const others = ['main-monday.backup', 'notes.txt', 'other-2026-01-01T00-00-00Z.backup']
  for (const name of [...old, ...others]) writeFileSync(join(dir, name), '')
  const failures = await once(() => Promise.reject(new Error('no room')))
  expect(failures).toMatchObject([{ message: 'no room' }])
  expect(readdirSync(dir)).toHaveLength(7)
  let made = ''
  await once(async (path) => writeFileSync((made = path), ''))
  expect(readdirSync(dir).sort()).toEqual([old[2], made.slice(dir.length + 1), ...others].sort())
})
