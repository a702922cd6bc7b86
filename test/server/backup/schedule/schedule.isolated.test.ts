// When a schedule takes its backups, and which files it removes.
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  fileNameOf,
  LostValuesError,
  parseFileName,
  Schedule,
  type ScheduleOptions,
} from '@coppice/server/internal/backup'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { OwnBackups } from '../../../../packages/server/src/backup/schedule/own-backups.ts'
import { holdAfterRelocation } from '../../../../packages/server/src/backup/schedule/relocated-schedule.ts'
import { Placement } from '../../../../packages/server/src/start/placement.ts'
import { clusterBytes, groupBytes, releasedName } from '../support/backup-files.ts'

/** The schedule ends at its first wait, and `waits` receives the length of that wait. */
const timers = vi.hoisted(() => ({ waits: [] as number[], ended: new AbortController() }))
vi.mock('node:timers/promises', () => ({
  setTimeout: async (ms: number) => void (timers.waits.push(ms), timers.ended.abort()),
}))

const HOUR_MS = 3_600_000
const NOW_MS = Date.UTC(2026, 5, 1)
const CONTENT = { cluster: 'own', epoch: 1, index: 9, hasCaKey: false, isPartial: false }
let location: string
beforeEach(() => {
  location = mkdtempSync(join(tmpdir(), 'coppice-schedule-'))
  vi.useFakeTimers({ toFake: ['Date', 'performance'], now: NOW_MS })
})
afterEach(() => {
  vi.useRealTimers()
  rmSync(location, { recursive: true })
})

const nameOf = (sequence: number, atMs = NOW_MS, cluster = 'own'): string =>
  fileNameOf('main', { atMs, sequence, content: { ...CONTENT, cluster } })
const create = (...names: string[]): void => names.forEach((name) => writeFileSync(join(location, name), ''))

async function runUntilItWaits(more: Partial<ScheduleOptions> = {}) {
  Object.assign(timers, { waits: [], ended: new AbortController() })
  const failures: unknown[] = []
  const taken: number[] = []
  await new Schedule({
    ...{ location, folder: '', group: 'main', everyMs: HOUR_MS, keep: 2 },
    cluster: () => Promise.resolve('own'),
    takeBackup: async (_dir, sequence) => (taken.push(sequence), create(nameOf(sequence, Date.now())), 'own'),
    onFailure: (error) => failures.push(error),
    onWarning: (message) => failures.push(message),
    ...more,
  }).run(timers.ended.signal)
  return { taken, failures, waitMs: timers.waits[0] }
}

test('a schedule keeps its last files, leaves all other files alone, and removes nothing after a failure', async () => {
  const old = [1, 2, 3].map((sequence) => nameOf(sequence, NOW_MS - (5 - sequence) * HOUR_MS))
  const foreign = nameOf(1, 0, 'other')
  const others = ['main-monday.backup', 'notes.txt', `other${old[0]!.slice(4)}`, foreign, `${foreign}.unfinished`]
  create(...old, ...others, `${nameOf(4, 0)}.unfinished`)
  const failed = await runUntilItWaits({ takeBackup: () => Promise.reject(new Error('no space')) })
  expect(failed).toMatchObject({ failures: [{ message: 'no space' }], waitMs: 5_000 })
  expect(readdirSync(location)).toHaveLength(9)
  expect(await runUntilItWaits()).toEqual({ taken: [4], failures: [], waitMs: HOUR_MS })
  expect(readdirSync(location).sort()).toEqual([old[2], nameOf(4), ...others].sort())
})

test('a file that cannot be removed fails no backup, and does not keep the other expired ones', async () => {
  const old = [1, 2, 3].map((sequence) => nameOf(sequence, NOW_MS - (5 - sequence) * HOUR_MS))
  create(...old)
  const warnings: string[] = []
  const ran = await runUntilItWaits({
    // Unlike a missing right, a directory also stops root.
    onListed(files) {
      if (files.length === old.length) return
      rmSync(join(location, old[0]!))
      mkdirSync(join(location, old[0]!))
    },
    onWarning: (message) => warnings.push(message),
  })
  expect(ran).toEqual({ taken: [4], failures: [], waitMs: HOUR_MS })
  expect(warnings).toEqual([expect.stringContaining('1 expired backup cannot be removed')])
  expect(readdirSync(location).sort()).toEqual([old[0], old[2], nameOf(4)].sort())
})

test('backups that lack values replace only each other, count as failures, and keep the interval', async () => {
  const partial = (sequence: number) => nameOf(sequence, 0).replace('.backup', '-partial.backup')
  const whole = [nameOf(1, 0), nameOf(2, 0)]
  create(...whole, partial(3), partial(4))
  const error = new LostValuesError('own', 'it lacks keys')
  const takeBackup = (_dir: string, sequence: number) => {
    create(partial(sequence))
    return Promise.reject(error)
  }
  expect(await runUntilItWaits({ takeBackup })).toMatchObject({ failures: [error], waitMs: HOUR_MS })
  expect(readdirSync(location).sort()).toEqual([...whole, partial(4), partial(5)])
})

test('a restarted schedule continues the interval of its own last file', async () => {
  create(nameOf(1, NOW_MS - HOUR_MS / 4), nameOf(2, NOW_MS, 'other'))
  expect(await runUntilItWaits()).toMatchObject({ taken: [], waitMs: 0.75 * HOUR_MS })
})

test('a folder that is a symbolic link is listed like any other', async () => {
  create(nameOf(1))
  symlinkSync('.', join(location, 'r1'))
  expect(await runUntilItWaits({ folder: 'r1' })).toMatchObject({ taken: [], waitMs: HOUR_MS })
})

test('files from the future neither delay a backup nor displace it', async () => {
  create(nameOf(1, NOW_MS + 24 * HOUR_MS), nameOf(2, NOW_MS + 25 * HOUR_MS))
  expect(await runUntilItWaits()).toMatchObject({ taken: [3], waitMs: HOUR_MS })
  expect(readdirSync(location).sort()).toEqual([nameOf(3), nameOf(2, NOW_MS + 25 * HOUR_MS)])
})

test.each([-1, 1])('a step of the clock by %i years during a backup does not change the interval', async (years) => {
  const takeBackup = async (): Promise<string> => (vi.setSystemTime(NOW_MS + years * 8_760 * HOUR_MS), 'own')
  expect(await runUntilItWaits({ takeBackup })).toMatchObject({ waitMs: HOUR_MS })
})

test('files of 0.2.0 and 0.3.0 expire only if their header shows that they are of this cluster', async () => {
  const names = [5, 4, 3, 2].map((hours) => releasedName(NOW_MS - hours * HOUR_MS))
  const facts = { ...CONTENT, atMs: 0 }
  const contents = [
    await clusterBytes({ ...facts, cluster: 'other' }),
    'age-encryption.org/v1\n',
    groupBytes('main', facts),
    await clusterBytes(facts),
  ]
  for (const [i, name] of names.entries()) writeFileSync(join(location, name), contents[i]!)
  await runUntilItWaits({ keep: 1 })
  expect(readdirSync(location).sort()).toEqual([names[0], names[1], nameOf(1)])
})

test.each(['a~b', 'x_n1-e2-i3', '../$(id) ü%', '\n'])('the cluster id %j survives in a file name', (cluster) => {
  const name = nameOf(7, NOW_MS, cluster)
  expect(name).not.toMatch(/[/\s$]/)
  expect(parseFileName(`r1/${name}`, 'main')).toMatchObject({ sequence: 7, content: { ...CONTENT, cluster } })
})

/** Starts the schedule of a replica whose store has another address of its config server than its options. */
function startRelocated() {
  const given = [{ id: 'c1', address: 'new:1' }]
  const placement = new Placement(location, given)
  placement.onOpened([{ id: 'c1', address: 'old:1' }], given)
  const options = { dir: location, everyMs: HOUR_MS }
  return runUntilItWaits({
    holdMs: (files) => holdAfterRelocation(placement, files.toSorted((a, b) => b.sequence - a.sequence)[0], options),
  })
}

test('a clone never writes to the location of its original, even when that has fallen silent', async () => {
  create(nameOf(1, NOW_MS - HOUR_MS))
  expect(await startRelocated()).toEqual({ taken: [], failures: [], waitMs: 1.5 * HOUR_MS })
  create(nameOf(2))
  vi.advanceTimersByTime(100 * HOUR_MS)
  const failures = [{ message: expect.stringContaining('this cluster is a copy') }]
  expect(await startRelocated()).toMatchObject({ taken: [], failures })
})

test('a cluster that has moved pauses its backups once, however often it restarts', async () => {
  create(nameOf(1, NOW_MS - HOUR_MS))
  for (const taken of [[], [], [2], [3]]) {
    expect(await startRelocated()).toMatchObject({ taken, failures: [] })
    vi.advanceTimersByTime(HOUR_MS)
  }
})

test('a clone with a location of its own takes a backup at once', async () => {
  expect(await startRelocated()).toMatchObject({ taken: [1], failures: [] })
})

test('a schedule reports whether its files go to S3 unencrypted', async () => {
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'id')
    .stubEnv('AWS_SECRET_ACCESS_KEY', 'secret')
    .stubEnv('AWS_ENDPOINT_URL', 'http://127.0.0.1:1')
  const isPlaintext = async (dir: string, encryptTo?: string[]) => {
    const options = { dir, encryptTo, everyMs: HOUR_MS, keep: 1, commandFile: '' }
    return (await OwnBackups.open({ id: 'r1', dataDir: '', group: 'main' }, options)).status.isPlaintextInS3
  }
  const { generateIdentity, identityToRecipient } = await import('age-encryption')
  expect(await isPlaintext('s3://bucket/own')).toBe(true)
  expect(await isPlaintext('s3://bucket/own', [await identityToRecipient(await generateIdentity())])).toBe(false)
  expect(await isPlaintext(tmpdir())).toBe(false)
  vi.stubEnv('COPPICE_S3_SSE', 'aws:kms')
  expect(await isPlaintext('s3://bucket/own')).toBe(false)
})
