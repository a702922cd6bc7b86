// The lock by which processes of several containers meet in one directory.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { lockBySocket } from '../../../packages/runtime/src/disk/socket-lock.ts'

// Whoever was refused cleans up while the one that has the lock does.
test.runIf(process.platform === 'linux')(
  'one of many concurrent attempts gets a socket lock, and none throws',
  async () => {
    for (let round = 0; round < 20; round++) {
      const dir = mkdtempSync(join(tmpdir(), 'coppice-socket-'))
      const got = await Promise.all(Array.from({ length: 8 }, () => lockBySocket(dir)))
      expect(got.filter((lock) => lock !== undefined)).toHaveLength(1)
      for (const lock of got) lock?.release()
      rmSync(dir, { recursive: true })
    }
  },
)
