// A workspace that is restored from a backup merges no edit twice, and loses none that it makes afterwards.
import { counter } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { Device } from '../../support/device.ts'
import { DirectStore } from '../../support/direct-store.ts'

async function tillOn(device: Device) {
  const workspace = await device.open()
  const till = await workspace.open('till', counter())
  const sell = (amount: number): Promise<void> => (till.edit((sum) => sum.add(amount)), till.saved())
  return { workspace, till, sell }
}

function duplicateOf(store: DirectStore, device: Device): Device {
  const duplicate = new Device(store)
  for (const [name, text] of device.disk) duplicate.disk.set(name, text)
  return duplicate
}

/** A till that is backed up after `before` unsent sales of 10, and then runs `since`. Returns the restored till. */
async function restoredTill(before: number, since: (original: Awaited<ReturnType<typeof tillOn>>) => Promise<unknown>) {
  const store = new DirectStore()
  const device = new Device(store)
  const original = await tillOn(device)
  await original.sell(100)
  await original.till.sync()
  for (let i = 0; i < before; i++) await original.sell(10)
  await original.till.saved()
  const backup = duplicateOf(store, device)
  await since(original)
  return { store, backup, original, ...(await tillOn(backup)) }
}

test.each([false, true])('an edit that was merged since the backup is not sent again (pulled: %s)', async (pulls) => {
  const { store, till, sell } = await restoredTill(1, (original) => original.till.sync())
  await sell(7)
  if (pulls) await till.pull()
  expect(await till.sync()).toEqual({ unknown: true })
  expect(await till.sync()).toEqual({ unknown: true })
  expect(store.text('till')).toBe('110')
  await till.settle('merged')
  expect(await till.sync()).toEqual({ merged: 117 })
})

test('the doubt and the newer edits survive a restart', async () => {
  const { backup, workspace, till, sell } = await restoredTill(1, (original) => original.till.sync())
  await sell(7)
  await till.sync()
  await workspace.close()
  const again = await tillOn(backup)
  await again.till.settle('merged')
  expect(await again.till.sync()).toEqual({ merged: 117 })
})

test('an edit that is settled as lost is merged', async () => {
  const { till } = await restoredTill(1, async (original) => {
    original.till.discard()
    await original.sell(1)
    await original.till.sync()
  })
  expect(await till.sync()).toEqual({ unknown: true })
  await till.settle('lost')
  expect(await till.sync()).toEqual({ merged: 111 })
})

test('an edit that was never sent is merged, although others have written the key', async () => {
  const { store, till } = await restoredTill(1, () => Promise.resolve())
  const other = await tillOn(new Device(store))
  await other.sell(1)
  await other.till.sync()
  expect(await till.sync()).toEqual({ merged: 111 })
})

test('a new edit is merged, also if the original has made the same one and goes on', async () => {
  const { original, till, sell } = await restoredTill(0, async (each) => (await each.sell(10), each.till.sync()))
  await sell(10)
  expect(await till.sync()).toEqual({ merged: 120 })
  await original.sell(1)
  expect(await original.till.sync()).toEqual({ merged: 121 })
})

test('only the copy whose edit was merged is in doubt', async () => {
  const store = new DirectStore()
  const device = new Device(store)
  const original = await tillOn(device)
  const tips = await original.workspace.open('tips', counter())
  tips.edit((sum) => sum.add(2))
  await original.sell(10)
  const { workspace, till } = await tillOn(duplicateOf(store, device))
  await original.till.sync()
  const restoredTips = await workspace.open('tips', counter())
  expect(await workspace.sync([till, restoredTips])).toEqual([{ unknown: true }, { held: true }])
  await till.settle('merged')
  expect(await workspace.sync([till, restoredTips])).toEqual([{ merged: 10 }, { merged: 2 }])
})

test('a key remembers the last 1,024 copies that have written it', async () => {
  const { kv } = new DirectStore()
  const merges = async (id: number): Promise<boolean> => {
    const edit = { key: 'till', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }
    return 'ok' in (await kv.merge([{ ...edit, sender: { id: String(id), merges: 0 } }]))[0]!
  }
  for (let id = 0; id <= 1_024; id++) expect(await merges(id)).toBe(true)
  expect([await merges(1), await merges(1_024), await merges(0)]).toEqual([false, false, true])
})

test('a store before vkv/14 merges the edits of a copy', async () => {
  const { till, sell } = await tillOn(new Device(new DirectStore('vkv/13')))
  for (const merged of [10, 20]) {
    await sell(10)
    expect(await till.sync()).toEqual({ merged })
  }
})

test('a request whose answer was lost before the switch to vkv/14 gets that answer afterwards', async () => {
  const store = new DirectStore('vkv/13')
  const device = new Device(store)
  const { till, sell } = await tillOn(device)
  await sell(10)
  store.fault = () => 'answerLost'
  await expect(till.sync()).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  store.fault = () => undefined
  store.driven.machine.use('vkv/14')
  expect(await (await tillOn(device)).till.sync()).toEqual({ merged: 10 })
})

test('a client without senders gets the answer to a request that had them, unless its edits differ', async () => {
  const { kv } = new DirectStore()
  const merge = (value: string, senders: readonly (string | undefined)[]) => {
    const edits = senders.map((id, i) => ({
      key: `till/${i}`,
      type: 'counter',
      lca: { version: 0 },
      incoming: { value },
      sender: id === undefined ? undefined : { id, merges: 0 },
    }))
    return kv.merge(edits, { idempotencyKey: 'request' })
  }
  const answers = await merge('1', ['ada', undefined, 'ben'])
  expect(await merge('1', [undefined, undefined, undefined])).toEqual(answers)
  await expect(merge('2', ['ada', undefined, 'ben'])).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' })
})
