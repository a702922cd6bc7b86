// Every call and loop of the table against an abort, a drain, a close, an outage with `failFast`, and `advance`.
import { expect, test } from 'vitest'
import { latch } from '../../embedded/support/start.ts'
import { fixtureOf, objectsOf, type Fixture } from './fixture.ts'
import { CALLS, ENDLESS, FAREWELLS, IMMEDIATE, LOOPS, PARTS, WORKERS } from './table.ts'

type Outcomes = Record<string, string>

const outcomeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'ok',
    (error: { code?: string }) => (error.code === 'INVALID_ARGUMENT' ? String(error) : (error.code ?? String(error))),
  )

/** Starts all rows at once. */
async function together<Row>(rows: Record<string, Row>, run: (row: Row) => Promise<unknown>): Promise<Outcomes> {
  const outcomes = Object.entries(rows).map(async ([name, row]) => [name, await outcomeOf(run(row))] as const)
  return Object.fromEntries(await Promise.all(outcomes))
}

async function inTurn<Row>(rows: Record<string, Row>, run: (row: Row) => Promise<unknown>): Promise<Outcomes> {
  const outcomes: Outcomes = {}
  for (const [name, row] of Object.entries(rows)) outcomes[name] = await outcomeOf(run(row))
  return outcomes
}

const all = (names: object | string[], outcome: string): Outcomes =>
  Object.fromEntries((Array.isArray(names) ? (names as string[]) : Object.keys(names)).map((name) => [name, outcome]))

const both = (f: Fixture, how: 'close' | 'drain') => Promise.all([f.db[how](), f.machineDb[how]()])

/** Starts the loops and the workers, and resolves when each loop has run its body. */
async function startLoops(f: Fixture, options = {}) {
  const begun: Promise<void>[] = []
  const ended = together(LOOPS, (loop) => {
    const { open, opened } = latch()
    begun.push(opened)
    return loop(f, options, open)
  })
  await Promise.all(begun)
  return { ended, workers: Object.values(WORKERS).map((start) => start(f)) }
}

async function crashReplicas({ cluster, db, machineDb }: Fixture): Promise<string[]> {
  const replicas = cluster.ids.filter((id) => id !== 'c1')
  await Promise.all(replicas.map((id) => cluster.crash(id)))
  await expect.poll(() => [db.state, machineDb.state]).toEqual(['reconnecting', 'reconnecting'])
  return replicas
}

test('the table names every public method', async () => {
  const listed = [PARTS, IMMEDIATE].flatMap((lists) =>
    Object.entries(lists).flatMap(([owner, names]) => names.split(' ').map((name) => `${owner}.${name}`)),
  )
  const named = new Set([...listed, ...Object.keys({ ...CALLS, ...LOOPS, ...WORKERS, ...FAREWELLS })])
  const methods = new Set<string>()
  for (const [owner, object] of Object.entries(objectsOf(await fixtureOf()))) {
    for (let of = Object.getPrototypeOf(object); of !== Object.prototype; of = Object.getPrototypeOf(of))
      for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(of)))
        if (typeof value === 'function' && name !== 'constructor') methods.add(`${owner}.${name}`)
  }
  expect([...methods].filter((method) => !named.has(method))).toEqual([])
  expect(listed.filter((method) => !methods.has(method))).toEqual([])
})

test('an abort ends every call that waits', async () => {
  const f = await fixtureOf()
  await f.cluster.partition(['client'], f.cluster.ids)
  const stop = new AbortController()
  const outcomes = together(CALLS, (call) => call(f, { signal: stop.signal }))
  await f.other.kv.get('a round trip')
  stop.abort()
  expect(await outcomes).toEqual(all(CALLS, 'ABORTED'))
})

test('a close ends every call that waits, and giving up succeeds afterwards', async () => {
  const f = await fixtureOf()
  await f.cluster.partition(['client'], f.cluster.ids)
  const outcomes = together(CALLS, (call) => call(f, {}))
  await f.other.kv.get('a round trip')
  await both(f, 'close')
  expect(await outcomes).toEqual(all(CALLS, 'CLOSED'))
  expect(await inTurn(FAREWELLS, (call) => call(f))).toEqual(all(FAREWELLS, 'ok'))
})

test('work that a drain waits for makes every call, and the loops that it starts end normally', async () => {
  const f = await fixtureOf()
  const work = latch()
  const drained = Promise.all([f.db.waitUntil(work.opened), f.machineDb.waitUntil(work.opened), both(f, 'drain')])
  // The drain has deleted the registration.
  const refused = all([...ENDLESS, 'registration.update'], 'CLOSED')
  expect(await inTurn(CALLS, (call) => call(f, {}))).toEqual({ ...all(CALLS, 'ok'), ...refused })
  expect(await together(LOOPS, (loop) => loop(f, {}, () => undefined))).toEqual(all(LOOPS, 'ok'))
  expect(await together(WORKERS, async (start) => start(f).close())).toEqual(all(WORKERS, 'ok'))
  expect(await inTurn(FAREWELLS, (call) => call(f))).toEqual(all(FAREWELLS, 'ok'))
  work.open()
  await drained
})

test('with failFast, an outage ends every call', async () => {
  const f = await fixtureOf({ failFast: true })
  await crashReplicas(f)
  expect(await inTurn(CALLS, (call) => call(f, {}))).toEqual(all(CALLS, 'UNAVAILABLE'))
  expect(await inTurn(FAREWELLS, (call) => call(f))).toEqual(all(FAREWELLS, 'ok'))
})

test('advance fails no call in flight', async () => {
  const f = await fixtureOf()
  // This is longer than an idle client session lasts.
  const outcomes = await inTurn(CALLS, (call) => Promise.all([call(f, {}), f.cluster.advance('11m')]))
  expect(outcomes).toEqual(all(CALLS, 'ok'))
})

test('an abort ends every loop', async () => {
  const stop = new AbortController()
  const { ended } = await startLoops(await fixtureOf(), { signal: stop.signal })
  stop.abort()
  expect(await ended).toEqual({ ...all(LOOPS, 'ABORTED'), 'copy.live': 'ok' })
})

test('an abort ends a listing in the middle of a page', async () => {
  const { db } = await fixtureOf()
  for (const list of [db.kv.keys.bind(db.kv), db.locks.bind(db), db.sessions.bind(db)]) {
    const stop = new AbortController()
    const items = list({ signal: stop.signal })[Symbol.asyncIterator]()
    await items.next()
    stop.abort()
    await expect(items.next()).rejects.toMatchObject({ code: 'ABORTED' })
  }
})

test('a close ends every worker, and every loop with CLOSED', async () => {
  const f = await fixtureOf()
  const { ended, workers } = await startLoops(f)
  await both(f, 'close')
  expect(await ended).toEqual(all(LOOPS, 'CLOSED'))
  for (const worker of workers) await expect(worker.close()).resolves.toBeUndefined()
})

test('every loop and worker outlasts advance and an outage with failFast, and a drain ends it normally', async () => {
  const f = await fixtureOf({ failFast: true })
  const { ended, workers } = await startLoops(f)
  await f.cluster.advance('1h')
  const replicas = await crashReplicas(f)
  await expect(f.kv.get('k')).rejects.toMatchObject({ code: 'UNAVAILABLE' })
  await Promise.all(replicas.map((id) => f.cluster.restart(id)))
  await f.kv.put('k', 'v', { failFast: false })
  expect(await Promise.race([ended, 'running'])).toBe('running')
  await both(f, 'drain')
  expect(await ended).toEqual(all(LOOPS, 'ok'))
  for (const { error } of workers) expect(error).toBeUndefined()
})
