// What a small durable write takes on a disk.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { DiskProbe } from '../../../../packages/replica/src/shell/monitor/disk-probe.ts'

test('the disk probe has a typical time again after a failure has passed', async () => {
  const base = mkdtempSync(join(tmpdir(), 'coppice-probe-'))
  const dir = join(base, 'data')
  const probe = new DiskProbe(dir, 1)
  probe.start()
  // There is no directory; meanwhile it is tried in vain.
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setTimeout(resolve, 1))
  expect(probe.typicalMs).toBeUndefined()
  mkdirSync(dir)
  await vi.waitUntil(() => probe.typicalMs !== undefined, { timeout: 30_000 })
  await probe.stop()
  rmSync(base, { recursive: true })
})
