// The file that keeps a replica's timeline across restarts.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { readTimeline, TimelineFile } from '../../../../../packages/replica/src/shell/store/time/timeline-file.ts'

vi.mock('node:fs/promises', { spy: true })

test('a timeline that could not be written is reported once, and written when that is possible again', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'coppice-timeline-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const dir = join(parent, 'missing')
  const warn = vi.fn()
  const file = new TimelineFile(dir, 'store', warn)
  const spans = [{ epoch: 1, from: 1, originMs: 1_000 }]
  const keep = () => (file.keep(spans), file.written)

  await keep()
  await keep()
  mkdirSync(dir)
  await keep()
  expect(readTimeline(dir, 'store')).toEqual(spans)
  expect(warn).toHaveBeenCalledTimes(1)
})

test('a timeline is flushed to the disk if it names skipped indexes', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-timeline-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const file = new TimelineFile(dir, 'store', expect.unreachable)
  const epoch = { epoch: 1, from: 1, originMs: 1_000 }
  for (const [spans, flush] of [
    [[epoch], false],
    [[epoch, { epoch: 0, from: 5, to: 500 }], true],
  ] as const) {
    file.keep([...spans])
    await file.written
    expect(vi.mocked(writeFile).mock.lastCall?.[2]).toMatchObject({ flush })
    expect(readTimeline(dir, 'store')).toEqual(spans)
  }
})
