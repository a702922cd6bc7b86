// The timers that fire in an idle cluster. A busy host makes timers late, never more frequent, so an upper bound
// on their number holds on every host.
import { setTimeout as sleep } from 'node:timers/promises'
import { startEmbedded } from '@coppice/embedded'
import { DEFAULT_ELECTION, paramsOfNewGroup } from '@coppice/protocol'
import { expect, test, vi } from 'vitest'
import type * as Timers from '../../../packages/runtime/src/process/time/timers.ts'
import { freshDir, onCleanup } from '../../replica/shell/support/stores.ts'

const fired = vi.hoisted(() => ({ count: 0 }))

vi.mock('../../../packages/runtime/src/process/time/timers.ts', async (original) => {
  const real = await original<typeof Timers>()
  const counted = (set: typeof real.setTimeout) => (run: () => void, ms: number) =>
    set(() => {
      fired.count++
      run()
    }, ms)
  return { ...real, setTimeout: counted(real.setTimeout), setInterval: counted(real.setInterval) }
})

/** For three replicas and three config servers. With leases and 100 ms health checks they fire more than 100. */
const MAX_TIMERS_PER_SECOND = 30

async function timersPerSecond() {
  const [count, at] = [fired.count, performance.now()]
  await sleep(2_000)
  return ((fired.count - count) * 1_000) / (performance.now() - at)
}

test('an idle cluster fires few timers, and serves again at once', async () => {
  const timing = { params: paramsOfNewGroup(), election: DEFAULT_ELECTION }
  const cluster = await startEmbedded({ storage: freshDir(), configServers: 3, ...timing })
  onCleanup(() => cluster.close())
  const db = await cluster.connect()
  await db.kv.put('k', 'v')
  await expect.poll(timersPerSecond).toBeLessThanOrEqual(MAX_TIMERS_PER_SECOND)
  expect(await db.kv.get('k')).toBe('v')
  await db.kv.put('k', 'w')
  expect(await db.kv.get('k')).toBe('w')
})
