// Many copies that are edited offline, by processes that die at any step, over a network that loses
// and delays: every edit that was kept is in the store once.
import { counter, latest, log, type OnConflict, option, queue, record, set } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { FakeStore } from '../support/fake-store.ts'
import { Device } from '../support/device.ts'
import { seeded } from '../../kit/random.mjs'

const SEEDS = Array.from({ length: 30 }, (_, i) => i + 1)
const TYPE = record({ n: counter(), seen: set(), line: queue() })

/** Troubles of a network until `heal`. */
function trouble(store: FakeStore, random: () => number) {
  store.fault = () => {
    const dice = random()
    return dice < 0.1 ? 'lost' : dice < 0.25 ? 'answerLost' : dice < 0.35 ? 'late' : undefined
  }
  return function heal(): void {
    store.fault = () => undefined
    store.deliver()
  }
}

/** Errors of the network are part of the test. */
async function tried(work: Promise<unknown>): Promise<void> {
  await work.catch((error: { code?: string }) => {
    if (error.code !== 'UNAVAILABLE') throw error
  })
}

test.each(SEEDS)('the edits of many copies are merged once (seed %i)', async (seed) => {
  const random = seeded(seed)
  const some = (n: number) => Math.floor(random() * n)
  const store = new FakeStore()
  let isClosed = false
  store.rules.set('opening hours', () => (isClosed ? 'closed' : undefined))
  const heal = trouble(store, random)
  const devices = Array.from({ length: 5 }, () => new Device(store))
  const kept: string[] = []

  for (let life = 0; life < 40; life++) {
    const by = some(devices.length)
    const device = devices[by]!
    const copy = await (await device.open({}, some(25))).open('k', TYPE, { accept: 'opening hours' })
    const live = async (): Promise<void> => {
      for (let i = 0; i < 8; i++) {
        const dice = random()
        if (dice < 0.5) {
          const name = `${by}/${String(kept.length).padStart(4, '0')}`
          copy.edit((t) => {
            t.n.add(1)
            t.seen.add(name)
            t.line.push(name)
          })
          await copy.saved()
          kept.push(name)
        } else if (dice < 0.9) await tried(copy.sync())
        else await tried(copy.pull())
        if (random() < 0.1) store.history.clear()
        if (random() < 0.1) store.deliver()
        isClosed = random() < 0.3
      }
    }
    await Promise.race([live(), device.life.ended])
  }

  heal()
  isClosed = false
  for (const device of devices) {
    const copy = await (await device.open()).open('k', TYPE, { accept: 'opening hours' })
    expect(await copy.sync()).toHaveProperty('merged')
    expect(copy.isEdited).toBe(false)
  }
  const { n, seen, line } = store.view('k') as { n: number; seen: string[]; line: string[] }
  expect(n).toBe(kept.length)
  expect(seen).toEqual([...kept].sort())
  for (const by of devices.keys()) {
    const own = (names: readonly string[]) => names.filter((name) => name.startsWith(`${by}/`))
    expect(own(line)).toEqual(own(kept))
  }
})

test.each(SEEDS)('a seat is never sold twice offline without a refund (seed %i)', async (seed) => {
  const random = seeded(seed)
  const some = (n: number) => Math.floor(random() * n)
  const store = new FakeStore()
  const heal = trouble(store, random)
  const devices = Array.from({ length: 3 }, () => new Device(store))
  const SEATS = Array.from({ length: 12 }, (_, i) => `seat/${i}`)
  const sold: string[] = []

  const open = async (device: Device, steps?: number) => {
    const onConflict: OnConflict = async ({ note }, t) => {
      t.edit(await workspace.open('refunds', log()), (refunds) => refunds.append(note as string))
    }
    const workspace = await device.open({ onConflict }, steps)
    return { workspace, till: await workspace.open('till', counter()), refunds: await workspace.open('refunds', log()) }
  }
  for (let life = 0; life < 30; life++) {
    const device = devices[some(devices.length)]!
    const { workspace, till } = await open(device, some(30))
    const live = async (): Promise<void> => {
      for (let i = 0; i < 5; i++) {
        const seat = await workspace.open(SEATS[some(SEATS.length)]!, option(latest()))
        const buyer = `buyer ${life}.${i}`
        const isSold = await workspace.txn(
          (t) => {
            if (t.read(seat) !== null) return false
            t.edit(seat, (s) => s.some.set(buyer))
            t.edit(till, (sum) => sum.add(10))
            return true
          },
          { note: buyer },
        )
        if (isSold) sold.push(buyer)
        if (random() < 0.4) await tried(workspace.sync())
        if (random() < 0.2) store.deliver()
      }
    }
    await Promise.race([live(), device.life.ended])
  }

  heal()
  for (const device of devices) {
    const { workspace } = await open(device)
    await workspace.sync()
    await workspace.sync()
  }
  const seated = SEATS.map((seat) => store.view(seat)).filter((buyer) => buyer !== undefined && buyer !== null)
  const refunded = ((store.view('refunds') ?? []) as [number, string][]).map(([, buyer]) => buyer)
  expect([...seated, ...refunded].sort()).toEqual(sold.sort())
  expect(store.view('till') ?? 0).toBe(10 * seated.length)
})
