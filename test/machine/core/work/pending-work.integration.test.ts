// Timers, calls and effects never vanish, and an operator can list, cancel and retry them.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query, skipEntry } from '@coppice/machine'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { hosted } from '../../support/hosted.ts'

const definition = {
  name: 'office',
  version: 1,
  initial: () => ({ isOpen: false, rings: 0 }),
  commands: {
    plan: command(z.number(), (_: object, ms, context) => context.after(ms, 'ring')),
    ring: command((s: { isOpen: boolean; rings: number }) => {
      if (!s.isOpen) throw new Error('closed')
      return ++s.rings
    }),
    open: command((s: { isOpen: boolean }) => void (s.isOpen = true)),
    mail: command((_: object, __, context) => context.emit('mail', 'ada')),
    parcel: command((_: object, __, context) => context.emit('parcel', new Uint8Array(17 * 1024 * 1024))),
    never: command((_: object, __, context) => context.after(Infinity, 'ring')),
    order: command((_: object, __, context) => context.call('shop', 'buy', 3)),
  },
  queries: { rings: query((s: { rings: number }) => s.rings) },
}
const office = defineMachine(definition)
const cluster = await startEmbedded({ machine: office, replicas: 1, groups: { north: office, south: office } })
afterAll(() => cluster.close())

test('a timer that fails is retried with backoff, becomes dead, and runs after a retry', () => {
  const replica = hosted(office)
  const { value: id } = replica.do('plan', 5)
  const delays: number[] = []
  for (let now = 0; replica.dueAt < Infinity; now += delays.at(-1)!) {
    delays.push(replica.dueAt - now)
    replica.tick(delays.at(-1)!)
  }
  expect(delays.map((ms) => ms / 1_000)).toEqual([0.005, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600])
  replica.restart()
  const dead = { kind: 'timer', id, name: 'ring', state: 'dead', tries: 12, error: 'Error: closed' }
  expect(replica.ask('$pending', { state: 'dead' }).value).toEqual([dead])
  replica.do('open', undefined)
  expect(replica.do('$retry', [id, 'unknown']).value).toBe(1)
  replica.tick(0)
  expect([replica.state.rings, replica.ask('$pending', {}).value]).toEqual([1, []])
})

test('a timer whose command an upgrade has removed is listed as dead', () => {
  const replica = hosted(defineMachine({ ...definition, version: 2, commands: {} }, office))
  replica.do('plan', 5)
  replica.use('office/2')
  replica.tick(5)
  const [timer] = replica.ask('$pending', {}).value
  expect(timer).toMatchObject({ state: 'dead', error: expect.stringContaining('has no command "ring"') })
})

test('a deadline in the past fires at once', () => {
  const replica = hosted(office)
  replica.do('open', undefined)
  replica.do('plan', -60_000)
  replica.tick(1)
  expect(replica.state.rings).toBe(1)
})

test('timers, effects and calls are listed, filtered and cancelled', () => {
  const replica = hosted(office)
  replica.do('plan', 5)
  replica.do('mail', undefined)
  replica.do('order', undefined)
  const all = replica.ask('$pending', {}).value as { id: string }[]
  expect(all).toMatchObject([
    { kind: 'timer', name: 'ring', dueAt: 6 },
    { kind: 'effect', name: 'mail', input: 'ada' },
    { kind: 'call', group: 'shop', name: 'buy', input: 3 },
  ])
  for (const filter of [{ kind: 'effect' }, { name: 'mail' }, { offset: 1, limit: 1 }])
    expect(replica.ask('$pending', filter).value).toEqual([all[1]])
  const ids = all.map(({ id }) => id)
  expect([replica.do('$retry', ids).value, replica.do('$cancel', ids).value]).toEqual([0, 3])
  expect([replica.ask('$pending', {}).value, replica.dueAt]).toEqual([[], Infinity])
  expect(replica.do('$heard', { group: 'shop' })).toEqual({ kind: 'done', value: undefined })
})

test('a timer with an infinite delay waits, and is not dead', () => {
  const replica = hosted(office)
  replica.do('never', undefined)
  expect(replica.ask('$pending', {}).value).toEqual([expect.objectContaining({ state: 'waiting', tries: 0 })])
})

test('work whose inputs are too large for one reply can be listed without them', () => {
  const replica = hosted(office)
  for (let i = 0; i < 2; i++) replica.do('parcel', undefined)
  expect(replica.ask('$pending', {})).toMatchObject({ code: 'TOO_LARGE' })
  const parcel = { name: 'parcel', input: undefined }
  expect(replica.ask('$pending', { inputs: false }).value).toMatchObject([parcel, parcel])
})

test('an invalid filter, and a group without a machine, are named in the error', async () => {
  const db = await cluster.connect()
  for (const filter of [null, { kind: 'timers' }, { state: 'failed' }, { limit: -1 }, { offset: '1' }])
    await expect(office.pendingWork(db, filter as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await expect(skipEntry(db.clerk, 1)).rejects.toThrow('not blocked by log entry 1')
  const stores = await startEmbedded({ replicas: 1 })
  onTestFinished(() => stores.close())
  const store = await stores.connect()
  const calls = [
    () => office.pendingWork(store),
    () => office.cancelWork(store, ['1']),
    () => skipEntry(store.clerk, 1),
  ]
  for (const call of calls) await expect(call()).rejects.toThrow('this group has no user-defined state machine')
})

test('two groups with the same history give their effects different keys', async () => {
  const keys = ['north', 'south'].map(async (group) => {
    const db = await cluster.connect({ group })
    await db.machine(office).mail()
    const [effect] = await office.pendingWork(db)
    const key = await new Promise((resolve) => office.handleEffects(db, { mail: (_, { key }) => resolve(key) }))
    expect(key).toBe(`office/${effect!.id}`)
    return effect!.id.split('-')[2]
  })
  expect(new Set([...(await Promise.all(keys)), undefined]).size).toBe(3)
})

test('a command with an idempotency key runs once for all connections, unless it has failed or the key has expired', async () => {
  const [one, two] = [(await cluster.connect()).machine(office), (await cluster.connect()).machine(office)]
  const options = { idempotencyKey: 'request-7' }
  await expect(one.ring(undefined, options)).rejects.toThrow('closed')
  await one.open()
  expect(await Promise.all([one.ring(undefined, options), two.ring(undefined, options)])).toEqual([1, 1])
  await expect(two.open(undefined, options)).rejects.toThrow('already used for a call of ring')
  for (const idempotencyKey of ['', '\ud800'])
    await expect(two.ring(undefined, { idempotencyKey })).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(await one.rings()).toBe(1)
  await expect.poll(() => one.ring(undefined, { idempotencyKey: 'brief', idempotencyTtl: 1 })).toBeGreaterThan(2)
})
