import type * as Runtime from '@coppice/runtime/server'
import { expect, test, vi } from 'vitest'
import { freshDir, openStore } from '../support/stores.ts'

let full = false

vi.mock('@coppice/runtime/server', async (original) => {
  const runtime = await original<typeof Runtime>()
  const openLmdb = (path: string, options: Parameters<typeof runtime.openLmdb>[1]) => {
    const lmdb = runtime.openLmdb(path, options)
    // As lmdb does it: whoever waits is told nothing.
    if (full) lmdb.commit = () => void setImmediate(() => options.onFailure('no space left on device'))
    return lmdb
  }
  return { ...runtime, openLmdb }
})

test('creating a store on a full disk fails without waiting', async () => {
  const dir = freshDir()
  full = true
  await expect(openStore(dir)).rejects.toThrow(/cannot be opened: .*no space left on device/)
  full = false
  await openStore(dir)
}, 5_000)
