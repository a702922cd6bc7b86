// Transactions of working copies: merged whole, or taken back whole and made up for.
import { type CopiesError, counter, latest, log, type OnConflict, option } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { FakeStore } from '../../support/fake-store.ts'
import { Device } from '../../support/device.ts'

const SEAT = option(latest())

/** A desk that sells seats, and writes down who gets money back. */
async function desk(device: Device) {
  const onConflict: OnConflict = async ({ note, parts }, t) => {
    const { buyer } = note as { buyer: string }
    expect(parts.some(({ outcome }) => outcome.changed === true)).toBe(true)
    t.edit(await workspace.open('refunds', log()), (refunds) => refunds.append(buyer))
  }
  const workspace = await device.open({ onConflict })
  const till = await workspace.open('till', counter())
  const refunds = await workspace.open('refunds', log())
  return {
    workspace,
    till,
    refunds,
    seat: (name: string) => workspace.open(`seat/${name}`, SEAT),
    async sell(name: string, buyer: string): Promise<boolean> {
      const seat = await workspace.open(`seat/${name}`, SEAT)
      return workspace.txn(
        (t) => {
          if (t.read(seat) !== null) return false
          t.edit(seat, (s) => s.some.set(buyer))
          t.edit(till, (sum) => sum.add(10))
          return true
        },
        { note: { buyer } },
      )
    },
  }
}

test('a transaction merges its counters and stands if other seats were sold meanwhile', async () => {
  const store = new FakeStore()
  const [north, south] = [await desk(new Device(store)), await desk(new Device(store))]
  expect(await north.sell('1', 'ada')).toBe(true)
  expect(await south.sell('2', 'bob')).toBe(true)
  expect(await north.sell('1', 'eve')).toBe(false)
  await north.workspace.sync()
  await south.workspace.sync()
  expect(store.view('till')).toBe(20)
  expect(store.view('refunds')).toBeUndefined()
})

test('when a seat is sold twice, the second transaction is rolled back and compensated', async () => {
  const store = new FakeStore()
  const [north, south] = [await desk(new Device(store)), await desk(new Device(store))]
  await north.sell('1', 'ada')
  await south.sell('1', 'bob')
  await south.sell('2', 'cem')
  await north.workspace.sync()
  await south.workspace.sync()
  expect(store.view('seat/1')).toBe('ada')
  expect(store.view('seat/2')).toBe('cem')
  expect(store.view('till')).toBe(20)
  expect(store.view('refunds')).toEqual([[1, 'bob']])
  expect((await south.seat('1')).view).toBe('ada')
})

test('the next process validates the transaction of one that died before its sync', async () => {
  const store = new FakeStore()
  const device = new Device(store)
  const north = await desk(new Device(store))
  await north.sell('1', 'ada')
  await north.workspace.sync()
  await (await desk(device)).sell('1', 'bob')
  const again = await desk(device)
  expect((await again.seat('1')).view).toBe('bob')
  await again.workspace.sync()
  expect(store.view('refunds')).toEqual([[1, 'bob']])
  expect(store.view('till')).toBe(10)
})

test('a transaction whose answer is lost is merged once', async () => {
  const store = new FakeStore()
  const device = new Device(store)
  const before = await desk(device)
  await before.sell('1', 'ada')
  store.fault = () => 'answerLost'
  await expect(before.workspace.sync()).rejects.toThrow()
  store.fault = () => undefined
  const after = await desk(device)
  await after.workspace.sync()
  expect([store.view('till'), store.view('seat/1'), store.view('refunds')]).toEqual([10, 'ada', undefined])
})

test('a transaction that throws changes nothing', async () => {
  const { workspace, till } = await desk(new Device(new FakeStore()))
  const failing = workspace.txn((t) => {
    t.edit(till, (sum) => sum.add(1))
    throw new Error('no paper')
  })
  await expect(failing).rejects.toThrow('no paper')
  expect(till.view).toBe(0)
})

test('a transaction runs again if its copy is edited meanwhile', async () => {
  const { workspace, till } = await desk(new Device(new FakeStore()))
  const seen: number[] = []
  await workspace.txn(async (t) => {
    seen.push(t.read(till))
    if (seen.length === 1) till.edit((sum) => sum.add(7))
    t.edit(till, (sum) => sum.add(1))
  })
  expect(seen).toEqual([0, 7])
  expect(till.view).toBe(8)
})

test('a transaction without onConflict is refused', async () => {
  const workspace = await new Device(new FakeStore()).open()
  await expect(workspace.txn(() => 1)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
  } satisfies Partial<CopiesError>)
})
