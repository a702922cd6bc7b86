// Preparing a log segment, for which the writes of a busy replica may have to wait.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { nodeFiles, type DiskFile } from '@coppice/runtime/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SegmentFiles } from '../../../../packages/replica/src/shell/log/segment-files.ts'
import { SYSTEM_PORTS } from '../../../../packages/replica/src/shell/store/store-ports.ts'
import { StoreSpace } from '../../../../packages/replica/src/shell/store/store-space.ts'
import { freshDir, openStore, recordOf } from '../support/stores.ts'

const MiB = 1024 * 1024
const FULL_SIZE_NUMBER = 5

/** Prepares a segment on a disk that accepts at most `maxBytes` in one write, and fails beyond `fullAt`. */
async function prepare(maxBytes = Infinity, fullAt = Infinity) {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-segments-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  const sample = nodeFiles.openSync(join(dir, 'sample'), 'create')
  sample.closeSync()
  const seen = { roundTrips: 0, running: 0, bytes: 0, largest: 0 }
  const { write } = sample
  const spy = vi.spyOn(Object.getPrototypeOf(sample), 'write')
  onTestFinished(() => spy.mockRestore())
  spy.mockImplementation(async function (this: DiskFile, ...args: unknown[]) {
    const [[buffer], at] = args as [[Uint8Array], number]
    if (at >= fullAt) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
    if (seen.running++ === 0) seen.roundTrips++
    const written = await write.call(this, [buffer.subarray(0, maxBytes)], at)
    seen.running--
    seen.bytes += written
    seen.largest = Math.max(seen.largest, buffer.length)
    return written
  })
  const files = new SegmentFiles(SYSTEM_PORTS, dir, 'store', new StoreSpace())
  ;(await files.prepare(FULL_SIZE_NUMBER)).close()
  return { ...seen, content: readFileSync(files.pathOf(FULL_SIZE_NUMBER)) }
}

test('a segment is filled in small writes, but in few turns of the event loop', async () => {
  const { roundTrips, largest, content } = await prepare()
  expect([content.length, largest]).toEqual([16 * MiB, 128 * 1024])
  expect(roundTrips).toBeLessThan(10)
})

test('a segment has no holes if the disk cuts writes short', async () => {
  const { bytes, content } = await prepare(100_000)
  expect([content.length, bytes]).toEqual([16 * MiB, 16 * MiB + 4_096])
})

test('a disk that fills up in the middle of a segment is reported', async () => {
  await expect(prepare(Infinity, 3 * MiB)).rejects.toMatchObject({ code: 'ENOSPC' })
})

test('a write waits for as long as a new segment is refused, and then succeeds', async () => {
  const dir = freshDir()
  const opened = await openStore(dir)
  await opened.recovered()
  opened.store.outlastFullDisk({ ballast: undefined, warn: () => undefined })
  const sample = nodeFiles.openSync(join(dir, 'sample'), 'create')
  sample.closeSync()
  const refusal = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
  const spy = vi.spyOn(Object.getPrototypeOf(sample), 'flush').mockRejectedValue(refusal)
  onTestFinished(() => spy.mockRestore())
  const written = Promise.all([0, 1, 2, 3].map((index) => opened.write(recordOf(index, 1, MiB))))
  await expect.poll(() => spy.mock.calls.length, { timeout: 20_000 }).toBeGreaterThan(1)
  expect(await Promise.race([written, Promise.resolve('waiting')])).toBe('waiting')
  spy.mockRestore()
  await written
})
