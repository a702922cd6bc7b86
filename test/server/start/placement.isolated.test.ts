// A replica that is given other config servers, by address only, may be a clone (PROTOCOL M4).
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { STORE_NAMES } from '@coppice/runtime/server'
import { expect, onTestFinished, test, vi } from 'vitest'
import { findConfigServers } from '../../../packages/server/src/start/find-config-servers.ts'
import { Placement } from '../../../packages/server/src/start/placement.ts'

vi.mock('@coppice/runtime', async (original) => ({
  ...(await original<object>()),
  monotonicMs: () => performance.now(),
}))
/** Each question takes ten seconds, and the config servers answer from the third one on. */
vi.mock('@coppice/clerk', () => ({
  connectAdmin: () => ({
    [Symbol.dispose]: () => undefined,
    status: async (address: string) => {
      vi.advanceTimersByTime(10_000)
      if (performance.now() <= 20_000) throw new Error('no answer')
      return { id: address }
    },
  }),
}))

const listOf = (addresses: string[]) => addresses.map((address) => ({ address }))

test.each([
  ['waits for a complete new list', ['x:1', 'y:1'], 2],
  ['relies on its store if one address is as before', ['a:1', 'y:1'], 0],
  ['relies on its store if the list is incomplete', ['x:1'], 0],
])('a replica whose config servers are silent %s', async (_, addresses, found) => {
  const dir = mkdtempSync(join(tmpdir(), 'coppice-placement-'))
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => (vi.useRealTimers(), rmSync(dir, { recursive: true })))
  writeFileSync(join(dir, STORE_NAMES.replica), '')
  new Placement(dir, listOf(['a:1', 'b:1'])).onOpened([], [])
  const { hasNewList } = new Placement(dir, listOf(addresses))
  expect(await findConfigServers(listOf(addresses), 'main', dir, undefined, hasNewList)).toHaveLength(found)
})
