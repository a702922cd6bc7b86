// A starting replica looks for the groups of its peers until it can be sure that it has seen all of them.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Liveness } from '@coppice/protocol'
import { plainConnect } from '@coppice/runtime'
import { expect, test } from 'vitest'
import { Adoption } from '../../../../packages/replica/src/core/adoption.ts'
import { GroupAdoption } from '../../../../packages/replica/src/shell/groups/adopt-groups.ts'
import { until } from '../../../kit/index.mjs'
import { onCleanup } from '../support/stores.ts'

const group = (up: string[], members: string[]) => ({ up, down: [], members, wanted: 2, eligible: [] })

/** r1 was restored from a backup, and registers the group `orders` only after the first look of r2. */
test.each([
  { peer: 'has not registered yet', main: group(['r2'], []), firstStatus: 200 },
  { peer: 'fails to answer', main: group(['r1', 'r2'], ['r1', 'r2']), firstStatus: 503 },
  { peer: 'is still loading them', main: group(['r1', 'r2'], ['r1', 'r2']), firstStatus: 200 },
])('a replica adopts the groups of a peer that $peer at the first look', async ({ main, firstStatus }) => {
  let looks = 0
  const r1 = createServer((_, response) => {
    response.statusCode = looks === 1 ? firstStatus : 200
    response.end(JSON.stringify([{ group: 'main' }, { group: 'orders', wanted: 2 }]))
  })
  await once(r1.listen(0, '127.0.0.1'), 'listening')
  onCleanup(() => void r1.close().closeAllConnections())
  const peers = [{ id: 'r1', address: `127.0.0.1:${(r1.address() as AddressInfo).port}` }]
  const later: Liveness['groups'] = { main: group(['r1', 'r2'], ['r1', 'r2']), orders: group(['r1'], []) }
  const hosted = new Map<string, unknown>([['main', {}]])

  const adoption = new GroupAdoption(new Adoption('r2', 'main'), {
    getReplicas: async () => [{ id: 'r2' }, ...(++looks > 1 || main.up.includes('r1') ? peers : [])] as never,
    getLiveness: async () => ({
      leader: 'c1',
      configServers: { up: ['c1'], down: [] },
      groups: looks === 1 ? { main } : later,
    }),
    isStandby: () => false,
    getHosted: () => [...hosted.keys()],
    host: async (name, spec) => void hosted.set(name, spec),
    connect: plainConnect,
    log: () => undefined,
  })
  onCleanup(() => adoption.stop())

  await until('adopted group', () => hosted.has('orders'), 10_000)
  expect(hosted.get('orders')).toEqual({ wanted: 2 })
})
