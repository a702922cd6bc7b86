// The option `suspend`: a holder that misses its deadline is not valid, keeps renewing, and resumes if the store still
// has it.
import { expect, test, vi } from 'vitest'
import { CoppiceError } from '@coppice/protocol'
import { Db, type HeldLock, type Session } from '@coppice/vkv/core'
import { World } from '../../support/memory-clerk.ts'

const TTL = { ttl: 2_000 }

function start(suspend?: boolean) {
  const world = new World(1, [])
  const clerk = world.client()
  const db = new Db(clerk, { ...world.ports, suspend })
  const other = new Db(world.client(), world.ports)
  const failWith = (outcome: 'unknown' | 'not-applied') => () => {
    clerk.onSubmit = () => new CoppiceError('no answer', { code: 'TIMEOUT', outcome })
  }
  const heal = (): void => void (clerk.onSubmit = undefined)
  // While only the replies are lost, the store keeps the holder.
  return { world, clerk, db, other, heal, loseReplies: failWith('unknown'), loseRequests: failWith('not-applied') }
}

function statesOf(holder: HeldLock | Session): string[] {
  const states: string[] = []
  holder.onState((state) => states.push(state))
  return states
}

type Open = (db: Db, options: { ttl: number; suspend?: boolean }) => Promise<HeldLock | Session>
const KINDS: [string, Open][] = [
  ['lock', (db, options) => db.lock('l', options)],
  ['permit', (db, options) => db.semaphore('s', { limit: 1 }).acquire(options)],
  ['leadership', async (db, options) => (await db.elect('e', options)).lock],
  ['session', (db, options) => db.session(options)],
]

test.each(KINDS)('a suspended %s is not valid, and resumes with a new signal', async (_, open) => {
  const { world, db, loseReplies, heal } = start()
  const holder = await world.run(open(db, { ...TTL, suspend: true }))
  const [states, first] = [statesOf(holder), holder.signal]
  loseReplies()
  await world.pass(5_000)
  expect([holder.state, holder.valid, holder.signal.aborted]).toEqual(['suspended', false, true])
  expect(first.reason).toMatchObject({ message: expect.stringContaining('is suspended') })
  heal()
  await world.pass(5_000)
  expect([holder.state, holder.valid, holder.signal.aborted, first.aborted]).toEqual(['held', true, false, true])
  await world.run(db.close())
  expect(states).toEqual(['suspended', 'held', 'ended'])
  expect(holder.signal.aborted).toBe(true)
})

test.each(KINDS)('a suspended %s ends when the store no longer has it', async (_, open) => {
  const { world, clerk, db, loseRequests, heal } = start(true)
  const holder = await world.run(open(db, TTL))
  const states = statesOf(holder)
  loseRequests()
  await world.pass(5_000)
  heal()
  await world.pass(1_000)
  expect(states).toEqual(['suspended', 'ended'])
  expect(holder.signal.reason).toMatchObject({ message: expect.not.stringContaining('suspended') })
  const { submitted } = clerk
  await world.pass(5_000)
  expect(clerk.submitted).toBe(submitted)
})

test.each(KINDS)('a %s without the option ends at its deadline, whatever the connection says', async (_, open) => {
  for (const [ofConnection, options] of [
    [undefined, TTL],
    [true, { ...TTL, suspend: false }],
  ] as const) {
    const { world, db, loseReplies, heal } = start(ofConnection)
    const states = statesOf(await world.run(open(db, options)))
    loseReplies()
    await world.pass(2_000)
    heal()
    await world.pass(1_000)
    expect(states).toEqual(['ended'])
  }
})

test.each(KINDS)('a %s rejects a value of suspend that is no boolean', async (_, open) => {
  const { world, db } = start()
  await expect(world.run(open(db, { ...TTL, suspend: 'no' as never }))).rejects.toThrow(/suspend must be true or false/)
})

test('a holder is suspended before another client gets its lock', async () => {
  const { world, db, other, loseRequests } = start(true)
  const lock = await world.run(db.lock('l', TTL))
  const states = statesOf(lock)
  loseRequests()
  await world.run(other.lock('l'))
  expect(states).toEqual(['suspended'])
})

test('a resumed lock writes with its fencing token', async () => {
  const { world, db, loseReplies, heal } = start(true)
  const lock = await world.run(db.lock('l', TTL))
  loseReplies()
  await world.pass(5_000)
  heal()
  await world.run(lock.extend())
  expect(lock.valid).toBe(true)
  await world.run(lock.kv.put('k', 'v'))
  expect(await world.run(db.leader('l'))).toMatchObject({ token: lock.token })
})

test('the next holder learns that a lock was given up while it was suspended', async () => {
  const { world, db, other, loseReplies, heal } = start(true)
  const lock = await world.run(db.lock('l', TTL))
  loseReplies()
  await world.pass(5_000)
  heal()
  await world.run(lock.release())
  expect(lock.state).toBe('ended')
  expect((await world.run(other.lock('l', { wait: 0 }))).taken).toBe('expired')
})

test('the next holder learns that a suspension made the work of withLock fail, although the lock resumed', async () => {
  const { world, db, other, loseReplies, heal } = start(true)
  const work = db.withLock('l', TTL, async (lock) => {
    const { signal } = lock
    loseReplies()
    await new Promise((resolve) => lock.onState(resolve))
    heal()
    await new Promise((resolve) => lock.onState(resolve))
    throw signal.reason
  })
  await expect(world.run(work)).rejects.toMatchObject({ code: 'LOCK_LOST' })
  expect((await world.run(other.lock('l', { wait: 0 }))).taken).toBe('expired')
})

test('a lock or session whose reply came too late to be handed out is not renewed', async () => {
  const { world, clerk, db } = start(true)
  const opened = Promise.all([db.lock('l', TTL), db.session(TTL)])
  clerk.sleep()
  await world.pass(5_000)
  clerk.wake(() => undefined)
  const [lock, session] = await world.run(opened)
  await world.run(Promise.all([lock.release(), session.close()]))
  // The session in which the second request for the lock could have waited lingers.
  await world.pass(6_000)
  const { submitted } = clerk
  await world.pass(4_000)
  expect(clerk.submitted).toBe(submitted)
})

test('a suspended registration keeps its key, and no watcher sees a change', async () => {
  const { world, db, other, loseReplies, heal } = start()
  const registration = await world.run(db.kv.register('k', 'v', { ...TTL, suspend: true }))
  const changes = vi.fn()
  other.clerk.watch({ stream: 0, topic: new Uint8Array(), exact: false }, { changes, end: vi.fn() })
  loseReplies()
  await world.pass(5_000)
  expect(registration.registered).toBe(false)
  heal()
  await world.pass(10_000)
  expect(registration.registered).toBe(true)
  expect(changes).not.toHaveBeenCalled()
})

test('a suspended registration writes its key again if the store has deleted it', async () => {
  const { world, db, other, loseRequests, heal } = start(true)
  const registration = await world.run(db.kv.register('k', 'v', TTL))
  loseRequests()
  await world.pass(5_000)
  expect(await world.run(other.kv.get('k'))).toBeUndefined()
  heal()
  await world.pass(10_000)
  expect([registration.registered, await world.run(other.kv.get('k'))]).toEqual([true, 'v'])
})

/** Suspends the client's holders, and returns soon after they have resumed. */
async function interrupt({ world, loseReplies, heal }: ReturnType<typeof start>): Promise<void> {
  loseReplies()
  await world.pass(3_000)
  heal()
  await world.pass(500)
}

test.each(KINDS.slice(0, 3))('a resumed %s that its program has abandoned is released', async (_, open) => {
  const setup = start(true)
  const { world, db, other } = setup
  const holder = await world.run(open(db, TTL))
  const { signal } = holder
  holder.onState(() => undefined)()
  await interrupt(setup)
  expect(signal.aborted).toBe(true)
  await world.run(open(other, TTL))
  expect(holder.signal.reason).toMatchObject({ code: 'LOCK_LOST', message: expect.stringContaining('did not use') })
})

test('a candidate that campaigns again whenever its signal is aborted leads again', async () => {
  const setup = start(true)
  const { world, db } = setup
  const { signal } = await world.run(db.elect('e', TTL))
  const aborted = new Promise<void>((resolve) => signal.addEventListener('abort', resolve))
  const next = aborted.then(() => db.elect('e', TTL))
  // A real clerk reports TIMEOUT only at the call's deadline, which rightly ends a wait.
  const loseReplies = (): void => {
    setup.clerk.onSubmit = () => new CoppiceError('no answer', { code: 'UNAVAILABLE', outcome: 'unknown' })
  }
  await interrupt({ ...setup, loseReplies })
  expect((await world.run(next)).lock.taken).toBe('expired')
})

test.each<[string, (lock: HeldLock, kv: HeldLock['kv']) => unknown]>([
  ['reads its state', (lock) => lock.state],
  ['checks that it is valid', (lock) => lock.valid],
  ['takes its signal', (lock) => lock.signal],
  ['reads its remaining time', (lock) => lock.leftMs],
  ['extends it', (lock) => lock.extend()],
  ['adds a listener', (lock) => statesOf(lock)],
  ['writes through a view from before', (_, kv) => kv.json().put('k', 1)],
  ['commits through a view from before', (_, kv) => kv.txn().put('k', 'v').commit()],
])('a resumed lock stays held if its program %s', async (_, use) => {
  const setup = start(true)
  const lock = await setup.world.run(setup.db.lock('l', TTL))
  const { kv } = lock
  await interrupt(setup)
  await setup.world.run(Promise.resolve(use(lock, kv)))
  await setup.world.pass(6_000)
  expect(lock.state).toBe('held')
})

test('a resumed lock stays held if it has its own option, a listener or running work', async () => {
  const setup = start(true)
  const { world, db } = setup
  const locks = await world.run(Promise.all([db.lock('a', { ...TTL, suspend: true }), db.lock('b', TTL)]))
  statesOf(locks[1])
  const work = (lock: HeldLock) => new Promise(() => locks.push(lock))
  void db.withLock('c', TTL, work)
  void db.semaphore('s', { limit: 1 }).withPermit(work, TTL)
  await world.pass(500)
  await interrupt(setup)
  await world.pass(6_000)
  expect(locks.map(({ state }) => state)).toEqual(['held', 'held', 'held', 'held'])
})
