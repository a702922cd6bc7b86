// Working copies on the store's own machine: what they rely on beyond a single merge.
import { counter, option } from '@coppice/mergeable'
import { textKv } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { Device } from '../../../../mergeable/support/device.ts'
import { World } from '../../../support/memory-clerk.ts'

const edit = (value: string, more = {}) => ({
  key: 'n',
  type: 'counter',
  lca: { version: 0 },
  incoming: { value },
  ...more,
})

test('a late repetition of a refused merge changes nothing', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports)
  await world.run(kv.merge([edit('1')]))
  const request = [edit('5', { ifVersion: 0 })]
  const refused = await world.run(kv.merge(request, { idempotencyKey: 'sync 1' }))
  expect(refused).toMatchObject([{ changed: expect.any(Number) }])
  await world.run(kv.delete('n'))
  expect(await world.run(kv.merge(request, { idempotencyKey: 'sync 1' }))).toEqual(refused)
  expect(await world.run(kv.get('n'))).toBeUndefined()
})

test('a transaction that reads a missing key does not create it', async () => {
  const world = new World(1, [])
  const kv = textKv(world.client(), world.ports)
  const workspace = await new Device({ kv }).open({ onConflict: () => undefined })
  const [seat, till] = [await workspace.open('seat', option(counter())), await workspace.open('till', counter())]
  await workspace.txn((t) => {
    if (t.read(seat) === null) t.edit(till, (sum) => sum.add(1))
  })
  expect(await world.run(workspace.sync())).toEqual([{ merged: null }, { merged: 1 }])
  expect(await world.run(kv.get('seat'))).toBeUndefined()
  expect(await world.run(kv.get('till'))).toBe('1')
})
