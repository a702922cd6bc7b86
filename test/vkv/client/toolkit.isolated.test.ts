// The client as a Node library: traces, names in timeouts, warnings, `await using`, and the ends of the recipes.
import { tracingChannel } from 'node:diagnostics_channel'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest'
import * as z from 'zod'
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine } from '@coppice/machine'
import { openWorkspace, record, sharedText } from '@coppice/mergeable'
import { CoppiceError, DELETE } from '@coppice/vkv'
import { traceCalls } from '@coppice/vkv/otel'

const counter = defineMachine({
  name: 'counter',
  version: 1,
  initial: () => ({ n: 0 }),
  commands: { add: command(z.number(), (state, by) => (state.n += by)) },
})
const cluster = await startEmbedded({ replicas: 1, groups: { counter } })
const connect = (more = {}) => cluster.connect({ timeout: '60s', ...more })
const db = await connect()
const counting = await connect({ group: 'counter' })
const dir = mkdtempSync(join(tmpdir(), 'coppice-toolkit-'))
afterEach(() => void vi.restoreAllMocks())
afterAll(async () => {
  await cluster.close()
  rmSync(dir, { recursive: true })
})

test('each call is one client span below the active span, without values', async () => {
  const exporter = new InMemorySpanExporter()
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
  provider.register()
  const stops = [traceCalls(), traceCalls()]
  const users = db.kv.prefix('user/')
  const parent = await trace.getTracer('app').startActiveSpan('request', async (span) => {
    await users.put('ada', 'SECRET')
    await expect(users.json().get('ada')).rejects.toThrow('SECRET')
    await users.update('ada', () => 'SECRET too')
    await users.putMany([{ key: 'bo', value: 'SECRET' }])
    await users.range().pages().next()
    await db.withLock('l', () => counting.machine(counter).add(1))
    return span.spanContext()
  })
  for (const stop of stops) stop()
  await users.get('not traced')
  onTestFinished(traceCalls({ keys: false }))
  await users.has('SECRET')
  await provider.forceFlush()
  const spans = exporter.getFinishedSpans()
  expect(
    spans.map(({ name, attributes }) => `${name} ${attributes['coppice.key'] ?? attributes['db.namespace']}`),
  ).toEqual([
    'put user/ada',
    'get user/ada',
    'update user/ada',
    'putMany user/bo',
    'range user/',
    'lock l',
    'add counter',
    'release l',
    'has main',
  ])
  for (const span of spans.slice(0, -1)) expect([span.kind, span.parentSpanContext]).toEqual([SpanKind.CLIENT, parent])
  expect([spans[1]!.status.code, spans[1]!.attributes['error.type']]).toEqual([SpanStatusCode.ERROR, 'INVALID_VALUE'])
  expect(spans.slice(0, 2).map(({ attributes }) => attributes['db.response.status_code'])).toEqual([
    undefined,
    'INVALID_VALUE',
  ])
  for (const { attributes } of spans)
    expect(`${attributes['server.address']}:${attributes['server.port']}`).toBe(
      db.clerk.configuration!.configServers[0]!.address,
    )
  expect(inspect(spans, { depth: 5 })).not.toContain('SECRET')
})

test('the tracing channel gets the events of a promise, and without subscribers a get takes the hot path', async () => {
  const events: [string, object][] = []
  const on = (name: string) => (event: object) => void events.push([name, event])
  const handlers = {
    start: on('start'),
    end: on('end'),
    error: on('error'),
    asyncStart: on('asyncStart'),
    asyncEnd: on('asyncEnd'),
  }
  await db.kv.put('k', 'SECRET')
  tracingChannel('coppice:call').subscribe(handlers)
  await db.kv.get('k')
  await expect(db.kv.json().get('k')).rejects.toThrow('SECRET')
  tracingChannel('coppice:call').unsubscribe(handlers)
  expect(events.map(([name]) => name).join(' ')).toBe(
    'start end asyncStart asyncEnd start end error asyncStart asyncEnd',
  )
  const call = { operation: 'get', key: 'k', group: 'main' }
  const error = { name: 'CoppiceError', code: 'INVALID_VALUE', outcome: 'not-applied' }
  expect([events[3]![1], events[8]![1]]).toStrictEqual([call, { ...call, error }])
  const hot = vi.spyOn(db.clerk.direct!, 'read')
  const promise = db.kv.get('k')
  expect(promise).toBe(hot.mock.results[0]!.value)
  await promise
})

test('an admin call is traced without its arguments', async () => {
  const events: unknown[] = []
  const onStart = (event: unknown) => void events.push(event)
  const { start } = tracingChannel('coppice:call')
  start.subscribe(onStart)
  onTestFinished(() => void start.unsubscribe(onStart))
  await cluster.status()
  for (const operation of ['admin.getGroup', 'admin.status'])
    expect(events).toContainEqual({ operation, group: 'main' })
})

test('a misspelt option of the tracer is rejected, because keys would be recorded', () => {
  expect(() => traceCalls({ key: false } as never)()).toThrow('unknown option "key"')
})

test('a timeout names its operation and its key', async () => {
  await using away = await connect({ name: 'away' })
  await using machine = await connect({ name: 'away', group: 'counter' })
  cluster.partition(['away'], cluster.ids)
  onTestFinished(() => cluster.heal())
  const [kv, soon] = [away.kv.prefix('p/'), { timeout: 200 }]
  const calls = {
    'get "p/k"': kv.get('k', soon),
    'get "p/é"': kv.typed(z.number()).get('é', soon),
    'put "p/k"': kv.put('k', 'v', soon),
    'put "p/\\n"': kv.put('\n', 'v', { ...soon, ttl: '1s' }),
    'update "p/k"': kv.update('k', () => 'v', soon),
    'txn "p/k"': kv.txn().delete('k').commit(soon),
    'range "p/"': kv.range(soon).pages().next(),
    'watch "p/k"': kv.watch('k', soon).next(),
    'mirror "p/"': kv.mirror('', soon),
    'register "p/k"': kv.register('k', 'v', soon),
    'lock "l"': away.lock('l', soon),
    'semaphore "s"': away.semaphore('s', { limit: 1 }).acquire(soon),
    add: machine.machine(counter).add(1, soon),
  }
  const names = Object.values(calls).map((call) => call.catch((error: Error) => error.message.split(': ')[0]))
  expect(await Promise.all(names)).toEqual(Object.keys(calls))
})

test('a misspelt option is refused by machines, typed views and working copies', async () => {
  const calls = counting.machine(counter)
  await using workspace = await openWorkspace(db, { dir })
  const mistakes = {
    idempotencykey: () => calls.add(1, { idempotencykey: 'a' } as never),
    form: () => calls.watch('t', { form: 1 } as never),
    retries: () => counter.handleEffects(counting, {}, { retries: 1 } as never),
    prefx: () => db.kv.typed(z.number(), { prefx: 'a' } as never),
    timout: () => workspace.sync([], { timout: 1 } as never),
    acept: () => workspace.open('k', record({ text: sharedText() }), { acept: 1 } as never),
    onconflict: () => workspace.close().then(() => openWorkspace(db, { dir, onconflict: 1 } as never)),
  }
  for (const [name, call] of Object.entries(mistakes)) {
    const refusal = { code: 'INVALID_ARGUMENT', message: expect.stringContaining(`unknown option "${name}"`) as string }
    await expect((async () => call())()).rejects.toMatchObject(refusal)
  }
})

test('await using ends everything that can be closed', async () => {
  const workspace = await openWorkspace(db, { dir })
  const copy = await workspace.open('doc', record({ text: sharedText() }))
  const resources: Record<string, (AsyncDisposable | Disposable)[]> = {
    return: [db.kv.watch(), db.observe('e'), counting.machine(counter).watch('t'), copy.live()],
    release: [await db.lock('l2'), await db.semaphore('s2', { limit: 1 }).acquire()],
    resign: [await db.elect('e')],
    close: [
      await connect(),
      await cluster.clerk(),
      await db.session(),
      db.cached(),
      await db.kv.mirror('none/'),
      await db.kv.register('r', 'v'),
      counter.handleEffects(counting, {}),
      copy.text('text'),
      workspace,
    ],
  }
  for (const [method, list] of Object.entries(resources))
    for (const resource of list) {
      const end = vi.spyOn(resource as unknown as Record<string, () => unknown>, method)
      {
        await using _used = resource
      }
      expect(end).toHaveBeenCalledOnce()
    }
})

test('a mirror keeps the last valid value of a key, and its content after its client is closed', async () => {
  const own = await connect()
  await db.kv.txn().put('set/a', '1').put('set/b', 'oops').commit()
  const onInvalid = vi.fn()
  const mirror = await own.kv.typed(z.number(), { prefix: 'set/' }).mirror('', { onInvalid })
  expect([[...mirror], [...mirror.invalid.keys()], mirror.connected]).toEqual([[['a', 1]], ['b'], true])
  const changed = new Promise((resolve) => mirror.onChange(resolve))
  await db.kv.txn().put('set/a', '"1"').put('set/b', '2').commit()
  expect(await changed).toEqual([{ key: 'b', value: 2, previous: undefined }])
  expect([...mirror.invalid.keys()]).toEqual(['a'])
  expect(onInvalid.mock.calls).toMatchObject([[{ key: 'set/b' }], [{ key: 'set/a' }]])
  await own.close()
  await expect.poll(() => mirror.error).toMatchObject({ code: 'CLOSED' })
  expect([Object.fromEntries(mirror), mirror.connected]).toEqual([{ a: 1, b: 2 }, false])
  await expect(own.kv.mirror()).rejects.toMatchObject({ code: 'CLOSED' })
})

test('a registration returns after a delete, a revoked session or a namesake, and ends with its client', async () => {
  const own = await connect()
  const registration = await own.kv.register('api/1', 'first', { ttl: '77s' })
  const returns = () => expect.poll(() => db.kv.get('api/1')).toBe('first')
  await db.kv.delete('api/1')
  await returns()
  for await (const { id, ttlMs } of db.sessions()) if (ttlMs === 77_000) await db.revokeSession(id)
  await returns()
  await (await db.kv.register('api/1', 'second')).close()
  await returns()
  await own.close()
  await expect.poll(() => registration.error).toMatchObject({ code: 'CLOSED' })
  expect([registration.registered, await db.kv.get('api/1')]).toEqual([false, undefined])
})

test('a registered key ends with its session after any ordinary write, and the key of a plain session only after an update', async () => {
  const writes: Record<string, (key: string) => Promise<unknown>> = {
    update: (key) => db.kv.update(key, () => '2'),
    put: (key) => db.kv.put(key, '2'),
    condPut: (key) => db.kv.condPut(key, '1', '2'),
    txn: (key) => db.kv.txn().put(key, '2').commit(),
  }
  for (const [name, write] of Object.entries(writes)) {
    const own = await connect()
    const [registered, plain] = [`registered/${name}`, `plain/${name}`]
    await own.kv.register(registered, '1', { ttl: '1m' })
    await own.kv.put(plain, '1', { session: await own.session({ ttl: '1m' }) })
    await Promise.all([registered, plain].map(write))
    expect(await db.kv.getMany([registered, plain]), name).toEqual(['2', '2'])
    await own.close()
    expect(await db.kv.getMany([registered, plain]), name).toEqual([undefined, name === 'update' ? undefined : '2'])
  }
})

test('a write that names its own ttl or session outlives the registration of its key', async () => {
  const session = await db.session({ ttl: '1m' })
  for (const [kind, lifetime] of Object.entries({ ttl: { ttl: '1h' }, session: { session } } as const)) {
    const writes: Record<string, (key: string) => Promise<unknown>> = {
      put: (key) => db.kv.put(key, '2', lifetime),
      update: (key) => db.kv.update(key, () => '2', lifetime),
      condPut: (key) => db.kv.condPut(key, '1', '2', lifetime),
      txn: (key) => db.kv.txn().put(key, '2', lifetime).commit(),
      putMany: (key) => db.kv.putMany([{ key, value: '2', ...lifetime }]),
    }
    for (const [name, write] of Object.entries(writes)) {
      const key = `outlives/${kind}/${name}`
      const registration = await db.kv.register(key, '1')
      await write(key)
      await registration.close()
      expect(await db.kv.get(key), key).toBe('2')
    }
  }
  await session.close()
  expect(await db.kv.count({ prefix: 'outlives/session/' })).toBe(0)
})

test('a mirror is a ReadonlyMap, and waits for a write inside or outside its prefix', async () => {
  const mirror = await db.kv.prefix('wait/').mirror()
  const map: ReadonlyMap<string, string> = mirror
  const { version } = await db.kv.put('elsewhere', '')
  const seen = mirror.waitFor(version + 1).then(() => mirror.index)
  await mirror.waitFor(await db.kv.put('wait/a', '1'))
  expect(await seen).toBeGreaterThan(version + 1)
  const visit = vi.fn()
  map.forEach(visit)
  expect(visit.mock.calls).toEqual([['1', 'a', mirror]])
  await mirror.waitFor(await db.kv.delete('wait/missing'))
  await mirror.waitFor(await db.kv.put('elsewhere', ''))
  for (const wrong of [null, '7', -1, { version: '7' }, Promise.resolve()])
    await expect(mirror.waitFor(wrong as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  await expect(mirror.waitFor(2 ** 50, { timeout: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  const waiting = mirror.waitFor(2 ** 50)
  mirror.close()
  await expect(waiting).rejects.toMatchObject({ code: 'CLOSED' })
})

test('a mirror waits for the result of every kind of write, also for one without a version', async () => {
  const kv = db.kv.prefix('results/')
  await using own = await connect()
  // The changes reach the mirror only when it has asked twice, so it lags behind every write.
  const watch = own.clerk.watch.bind(own.clerk)
  const delayed: (() => void)[] = []
  let isLoaded = false
  vi.spyOn(own.clerk, 'watch').mockImplementation((filter, handler) => {
    const later = (deliver: () => void) => (isLoaded ? void delayed.push(deliver) : deliver())
    const handle = watch(filter, {
      ...handler,
      changes: (batch, next) => {
        const copies = structuredClone(batch)
        later(() => handler.changes(copies, next))
      },
      synced: (next) => later(() => handler.synced?.(next)),
    })
    return {
      close: () => handle.close(),
      consumed: (size) => handle.consumed(size),
      requestProgress: () => {
        const due = delayed.splice(0)
        setImmediate(() => due.forEach((deliver) => deliver()))
        handle.requestProgress?.()
      },
    }
  })
  using mirror = await own.kv.mirror('results/')
  isLoaded = true
  const writes = [
    () => kv.put('k', '1', { ifAbsent: true }),
    () => kv.increment('k'),
    () => kv.condPut('k', '2', '3'),
    () => kv.update('k', () => '4'),
    () => kv.update('k', () => DELETE),
    () => kv.putMany([{ key: 'k', value: '5' }]),
    () => kv.put('k', '6').then(() => kv.put('k', '7', { ifAbsent: true })),
    () => kv.deleteMany(['k']),
    () => kv.txn().put('k', '8').commit(),
    () => kv.deleteRange({ prefix: 'k' }).then(() => kv.delete('k', { ifVersion: 1 })),
  ]
  for (const write of writes) {
    await mirror.waitFor(await write())
    expect(mirror.get('results/k'), String(write)).toBe(await kv.get('k'))
  }
})

test('a mirror leaves out keys that are not UTF-8, which would share one name', async () => {
  const [valid, binary] = ['odd/\ufffd', Buffer.from('odd/\xff', 'latin1')]
  await db.kv.txn().put(valid, 'text').put(binary, 'binary').commit()
  using mirror = await db.kv.mirror('odd/')
  expect([...mirror]).toEqual([[valid, 'text']])
  const changed = new Promise((resolve) => mirror.onChange(resolve))
  await db.kv.txn().delete(binary).put('odd/a', '').commit()
  expect(await changed).toEqual([{ key: 'odd/a', value: '' }])
})

test('a mirror and a registration warn when an error ends them, but not when their client is closed', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const own = await connect()
  const watch = vi.spyOn(own.clerk, 'watch')
  const revoked = [await own.kv.mirror('m/'), await own.kv.register('r/1', '')]
  const error = new CoppiceError('token app was revoked', { code: 'UNAUTHORIZED', outcome: 'not-applied' })
  for (const [, handler] of watch.mock.calls) handler.end(error)
  await expect.poll(() => revoked.map((each) => each.error)).toEqual([error, error])
  const closed = [await own.kv.mirror('m/'), await own.kv.register('r/2', '')]
  await own.close()
  await expect.poll(() => closed.map((each) => each.error)).toMatchObject([{ code: 'CLOSED' }, { code: 'CLOSED' }])
  expect(warn.mock.calls.map(([message]) => message).sort()).toEqual([
    'mirror "m/" has ended: token app was revoked',
    'registration "r/1" has ended: token app was revoked',
  ])
})
