// Locks that were never released do not accumulate.
import { MAX_RUN_REQUESTS } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { KvMachine } from '@coppice/vkv/core'
import { decodeAcquireReply, encodeAcquire } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { Versions } from '../../../../../packages/replica/src/core/state/versions.ts'
import {
  KEPT_ABANDONED_LOCKS,
  MAX_ABANDONED_LOCKS,
} from '../../../../../packages/vkv/src/core/store/locks/abandoned-locks.ts'
import { bytes } from '../../../support/machine-help.ts'
import { change } from '../../../../replica/support/setup.ts'
import { StoreClient, storeUpTo } from '../../../../replica/support/store-client.ts'

const acquire = (name: string, ttlMs = 1): Uint8Array => encodeAcquire(bytes(name), bytes(`of ${ttlMs}`), ttlMs, 0)

test('vkv/7 keeps all abandoned locks, and later versions forget the oldest', () => {
  const client = new StoreClient({ ids: ['a', 'b'] }, 'vkv/7')
  const { c } = client.setup
  const machineAt = (id: string) => c.server(id).machine as unknown as KvMachine
  const take = (name: string) => decodeAcquireReply(client.submit([acquire(name, 3_600_000)])[0]!)
  // The order of the names differs from the order in time.
  const nameOf = (i: number): string => `job/${i % 7}/${i}`
  const abandon = (names: string[]): void => {
    for (let i = 0; i < names.length; i += MAX_RUN_REQUESTS)
      client.submit(names.slice(i, i + MAX_RUN_REQUESTS).map((name) => acquire(name)))
    expect(c.run(60_000, () => machineAt('a').counts.locks === 1)).toBe(true)
    c.run(2_000)
  }
  take('held')
  abandon(['bank/alice'])
  abandon(Array.from({ length: MAX_ABANDONED_LOCKS }, (_, i) => nameOf(i)))
  expect([machineAt('a').digest, machineAt('a').locks.count]).toEqual(['vkv/7', MAX_ABANDONED_LOCKS + 2])

  // A member that has loaded a snapshot must count the same locks as abandoned.
  const [capture, loaded] = [machineAt('a').getState(), new KvMachine(nodeBytes)]
  loaded.use('vkv/7')
  const loader = loaded.setState()
  for (let piece = capture.next(65_536); piece !== undefined; piece = capture.next(65_536)) loader.add(piece.slice())
  loader.finish()
  expect(loaded.counts.locks).toBe(1)

  c.makeMachine = () => storeUpTo('vkv/8', 'vkv/7') as never
  for (const id of ['a', 'b']) {
    c.crash(id)
    c.start(id)
  }
  change(client.setup, ['a', 'b'])
  client.received.length = 0
  abandon(['last'])
  expect(machineAt('b').digest).toBe('vkv/8')
  expect(machineAt('b').locks.count).toBeLessThan(KEPT_ABANDONED_LOCKS + MAX_RUN_REQUESTS)
  expect(machineAt('b').locks.count).toBeGreaterThanOrEqual(KEPT_ABANDONED_LOCKS + 2)
  expect(c.view('b').stateHash()).toBe(c.view('a').stateHash())
  const newer = ['last', nameOf(MAX_ABANDONED_LOCKS - KEPT_ABANDONED_LOCKS + 2 * MAX_RUN_REQUESTS), 'bank/alice']
  expect(newer.map(take)).toMatchObject(Array(3).fill({ taken: 'expired' }))
  expect([nameOf(0), 'held'].map(take)).toMatchObject([{ taken: 'free' }, { taken: 'own' }])
})

test('a store with twenty custom types still reports each of its formats in one message', () => {
  const own = Array.from({ length: 20 }, (_, i) => ({ name: `type${i}`, merge: () => ({}) }) as never)
  const { names } = new Versions(new KvMachine(nodeBytes, own))
  expect(names.length).toBeLessThanOrEqual(256)
  expect(names).toContainEqual(expect.stringMatching(/^vkv\/7 own\/20 \w+ log\/4$/))
  for (const plain of new KvMachine(nodeBytes).versions.slice(1)) {
    expect(names).toContain(`${plain} log/4`)
    expect(names).toContainEqual(expect.stringMatching(`^${plain} own/20 \\w+ log/4$`))
  }
})
