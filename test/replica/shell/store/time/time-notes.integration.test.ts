// What outlives a process of the log's time: a small file that costs nothing but standing time when
// it is gone.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createLogger, machineTime, msBetween } from '@coppice/runtime/server'
import { expect, test } from 'vitest'
import { TIME_FILE, TimeFile } from '../../../../../packages/replica/src/shell/store/time/time-notes.ts'
import { freshDir } from '../../support/stores.ts'

const logger = createLogger({ id: 'r1', role: 'replica', level: 'silent' })

async function noted(dir: string): Promise<void> {
  const file = new TimeFile(dir, 'store', logger)
  file.write({ epoch: 3, elapsedMs: 4_711 })
  await expect.poll(() => new TimeFile(dir, 'store', logger).read()).toMatchObject({ epoch: 3, elapsedMs: 4_711 })
  file.close()
}

test('the next process finds the saved time and its age', async () => {
  const dir = freshDir()
  await noted(dir)
  expect(new TimeFile(dir, 'store', logger).read()!.agoMs).toBeGreaterThanOrEqual(0)
})

test('a time that arrives during a save is saved next', async () => {
  const file = new TimeFile(freshDir(), 'store', logger)
  for (const epoch of [3, 4, 5]) file.write({ epoch, elapsedMs: 4_711 })
  await expect.poll(() => file.read()?.epoch, { timeout: 20_000 }).toBe(5)
  file.close()
})

test('closing saves the waiting time with the newest commit index', async () => {
  const file = new TimeFile(freshDir(), 'store', logger)
  for (const elapsedMs of [1, 2]) file.write({ epoch: 3, elapsedMs, commit: [7, 3] })
  file.close([8, 3])
  await expect.poll(() => file.read(), { timeout: 20_000 }).toMatchObject({ elapsedMs: 2, commit: [8, 3] })
})

test('a damaged, foreign or missing time file is ignored', async () => {
  const dir = freshDir()
  expect(new TimeFile(dir, 'store', logger).read()).toBeUndefined()
  await noted(dir)
  expect(new TimeFile(dir, 'another', logger).read()).toBeUndefined()
  const bytes = readFileSync(join(dir, TIME_FILE))
  bytes[40]! ^= 1
  writeFileSync(join(dir, TIME_FILE), bytes)
  expect(new TimeFile(dir, 'store', logger).read()).toBeUndefined()
  writeFileSync(join(dir, TIME_FILE), '')
  expect(new TimeFile(dir, 'store', logger).read()).toBeUndefined()
})

test('elapsed time within one boot ignores the wall clock', () => {
  const before = { boot: 'a', awakeMs: 100, bootMs: 1_000, wallMs: 50_000 }
  expect(msBetween(before, { boot: 'a', awakeMs: 150, bootMs: 1_300, wallMs: 10_000_000 })).toBe(300)
  // A container is told of its own start.
  expect(msBetween(before, { boot: 'a', awakeMs: 150, bootMs: 5, wallMs: 0 })).toBe(50)
})

test('elapsed time across a reboot uses the wall clock, unless it was set back', () => {
  const before = { boot: 'a', awakeMs: 100, bootMs: 1_000, wallMs: 50_000 }
  expect(msBetween(before, { boot: 'b', awakeMs: 1, bootMs: 1, wallMs: 59_000 })).toBe(9_000)
  expect(msBetween(before, { boot: 'b', awakeMs: 999, bootMs: 9_999, wallMs: 49_000 })).toBe(0)
  const { boot } = machineTime()
  if (process.platform === 'linux') expect(boot).not.toBe('')
})
