import { statfsSync } from 'node:fs'
import type * as Fs from 'node:fs/promises'
import { expect, test, vi } from 'vitest'
import { FreeSpace } from '../../../../packages/replica/src/shell/monitor/free-space.ts'
import { freshDir } from '../support/stores.ts'

// As ZFS answers, and some disks of virtual machines: counted in small blocks, best read in large
// ones.
vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof Fs>()
  return { ...fs, statfs: async (path: string) => ({ ...(await fs.statfs(path)), bsize: 1024 * 1024 }) }
})

test.skipIf(process.platform === 'win32')(
  'free space is not overstated if it is counted in smaller blocks than the I/O size',
  async () => {
    const dir = freshDir()
    const space = new FreeSpace(dir)
    await space.start()
    space.stop()
    const { blocks, bsize } = statfsSync(dir)
    expect(space.diskBytes).toBeGreaterThan(0)
    expect(space.diskBytes).toBeLessThanOrEqual(blocks * bsize)
  },
)
