// The file that keeps a replica's timeline across restarts.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { readTimeline, TimelineFile } from '../../../packages/replica/src/shell/store/time/timeline-file.js'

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
