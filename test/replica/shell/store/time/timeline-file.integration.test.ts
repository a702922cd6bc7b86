// The file that keeps a replica's timeline across restarts.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  readTimeline,
  TimelineFile,
  writeTimeline,
} from '../../../../../packages/replica/src/shell/store/time/timeline-file.ts'

test('a timeline that could not be written is reported once, and written when that is possible again', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'coppice-timeline-'))
  onTestFinished(() => rmSync(parent, { recursive: true }))
  const dir = join(parent, 'missing')
  const warn = vi.fn()
  const file = new TimelineFile(dir, { storeId: 'store' }, warn)
  const spans = [{ epoch: 1, from: 1, originMs: 1_000 }]
  const keep = () => (file.keep(spans), file.written)

  await keep()
  await keep()
  mkdirSync(dir)
  await keep()
  expect(readTimeline(dir, { storeId: 'store' })).toEqual(spans)
  expect(warn).toHaveBeenCalledTimes(1)
})

test.each([
  ['missing', (path: string) => rmSync(path), 0],
  ['damaged', (path: string) => writeFileSync(path, readFileSync(path, 'utf8').replace('1000', '3000')), 1],
])('if the file is %s, only the offsets are lost, and the skipped indexes stay', async (_, damage, warnings) => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-timeline-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const meta = { storeId: 'store', skips: [{ epoch: 0, from: 5, to: 500 }] }
  const spans = [{ epoch: 1, from: 1, originMs: 1_000 }, ...meta.skips]
  await writeTimeline(dir, meta.storeId, spans)
  expect(readTimeline(dir, meta, expect.unreachable)).toEqual(spans)
  damage(join(dir, 'timeline'))
  const warn = vi.fn()
  expect(readTimeline(dir, meta, warn)).toEqual(meta.skips)
  expect(warn).toHaveBeenCalledTimes(warnings)
})
