// Every kind of public callback runs in the async context of the call that has supplied it. Several tenants run each row
// at once on one connection, so that batches, local queues, timers and sockets are shared among them. A new kind of
// callback needs a row here, or in adapters/harness/contexts.test.ts.
import { AsyncLocalStorage } from 'node:async_hooks'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import * as z from 'zod'
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine } from '@coppice/machine'
import { counter, openWorkspace, record, sharedText } from '@coppice/mergeable'
import type { Codec, Db, Job, Transaction } from '@coppice/vkv'
import { STREAM_KEYS } from '../../../packages/vkv/src/core/wire/changes.ts'

const context = new AsyncLocalStorage<string>()
const TENANTS = ['ada', 'bob', 'cy']
/** Runs the calls that cause a callback without having supplied it. */
const asStranger = <T>(run: () => T): T => context.run('stranger', run)

class Tenant {
  readonly name: string
  /** The contexts in which each callback has run. */
  readonly ran = new Map<string, Set<string | undefined>>()
  readonly #firstRuns: Promise<void>[] = []

  constructor(name: string) {
    this.name = name
  }

  /** Returns a callback that records its context. The row ends only when it has run. */
  spy<Args extends unknown[] = unknown[], Result = void>(what: string, run?: (...args: Args) => Result) {
    const contexts = this.ran.getOrInsert(what, new Set())
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#firstRuns.push(promise)
    return (...args: Args): Result => {
      contexts.add(context.getStore())
      resolve()
      return run?.(...args) as Result
    }
  }

  onAbort(what: string, { signal }: { signal: { addEventListener(type: 'abort', run: () => void): void } }): void {
    signal.addEventListener('abort', this.spy(`${what}: abort listener`))
  }

  decoding(): Codec<string> {
    return {
      encode: (value) => Buffer.from(value),
      decode: this.spy('decode', (bytes: Uint8Array) => Buffer.from(bytes).toString()),
    }
  }

  async allHaveRun(): Promise<void> {
    await Promise.all(this.#firstRuns)
  }
}

const mailer = defineMachine({
  name: 'mailer',
  version: 1,
  initial: () => ({}),
  commands: { send: command(z.string(), (_state, name, effects) => effects.emit(name)) },
})
const cluster = await asStranger(() => startEmbedded({ replicas: 1, groups: { mailer } }))
const connect = (options = {}): Promise<Db> => asStranger(() => cluster.connect({ timeout: '60s', ...options }))
const [db, rival] = [await connect(), await connect()]
const directory = mkdtempDisposableSync(join(tmpdir(), 'coppice-contexts-'))
afterAll(async () => {
  await cluster.close()
  directory.remove()
})

const put = (key: string, value = '1'): Promise<unknown> => asStranger(() => rival.kv.put(key, value))
const workspaceOf = (source: Parameters<typeof openWorkspace>[0], name: string, options = {}) =>
  openWorkspace(source, { dir: join(directory.path, name), ...options })

const ROWS: Record<string, (t: Tenant) => Promise<unknown>> = {
  async update(t) {
    const append = t.spy('update', (value: string | undefined) => `${value}+`)
    await Promise.all([db.kv.update('update', append), put('update'), db.kv.update('update', append)])
  },
  async transact(t) {
    const afterRead = t.spy('after a read')
    await db.kv.transact(
      t.spy('transact', async (txn) => {
        const value = await txn.get('transact')
        afterRead()
        txn.put('transact', `${value}+`)
      }),
    )
  },
  async 'else of a transaction'(t) {
    const txn = db.kv.txn().if('none', { exists: true }).get('else')
    await txn.else(t.spy('else', (branch) => branch.get('else'))).commit()
  },
  async 'codecs and schemas'(t) {
    await put('codec')
    const kv = db.kv.with({ ...t.decoding(), encode: t.spy('encode', (value: string) => Buffer.from(value)) })
    const typed = db.kv.typed({ parse: t.spy('parse', (value: unknown) => value) })
    await Promise.all([kv.put('codec', '1'), kv.get('codec'), typed.get('codec'), typed.put('codec', 1)])
    await Promise.all([kv.update('codec', () => '2'), kv.getMany(['codec']), kv.transact((txn) => txn.get('codec'))])
  },
  async 'onInvalid of reads and watches'(t) {
    const json = db.kv.json().prefix('invalid/')
    await using watch = json.watch('', { onInvalid: t.spy('watch') })
    await watch.ready
    await put('invalid/a', 'no JSON')
    await put('invalid/b')
    while ((await watch.next()).value?.type !== 'put');
    await json.getMany(['a'], { onInvalid: t.spy('getMany') })
    await Array.fromAsync(json.range({ onInvalid: t.spy('range') }))
  },
  async watch(t) {
    await using watch = db.kv.with(t.decoding()).watch('watch')
    await watch.ready
    await put('watch')
    while ((await watch.next()).value?.type !== 'put');
  },
  async cache(t) {
    await put('cache')
    await using cache = db.cached({ of: db.kv.with(t.decoding()) })
    await Promise.all([cache.get('cache'), cache.get('cache')])
  },
  async mirror(t) {
    using mirror = await db.kv.with(t.decoding()).mirror('mirror/')
    using json = await db.kv.json().mirror('mirror/', { onInvalid: t.spy('onInvalid') })
    mirror.onChange(t.spy('onChange'))
    await put(`mirror/${t.name}`, 'no JSON')
    await Promise.all([mirror.waitFor(), json.waitFor()])
  },
  async registration(t) {
    const encode = t.spy('encode', (value: string) => Buffer.from(value))
    await using registration = await db.kv.with({ encode, decode: String }).register(`member/${t.name}`, 'up')
    await asStranger(() => rival.kv.delete(`member/${t.name}`))
    await registration.update('busy')
  },
  async 'withLock, withLocks and withPermit'(t) {
    const work = (what: string) => t.spy(what, (held: { signal: AbortSignal }) => t.onAbort(what, held))
    await Promise.all([
      db.withLock('a', work('withLock')),
      asStranger(() => rival.withLock('a', () => undefined)),
      db.withLocks(['a', 'b'], work('withLocks')),
      db.semaphore('pool', { limit: 1 }).withPermit(work('withPermit')),
    ])
  },
  async 'locks, permits, leaderships and sessions that a stranger ends'(t) {
    const observe = <Held extends Pick<Awaited<ReturnType<Db['lock']>>, 'signal' | 'onState'>>(
      what: string,
      held: Held,
    ): Held => {
      t.onAbort(what, held)
      held.onState(t.spy(`${what}: onState`))
      return held
    }
    const lock = observe('lock', await db.lock('lock'))
    await asStranger(() => lock.release())
    const permit = observe('permit', await db.semaphore('permits', { limit: 2 }).acquire())
    await asStranger(() => permit.release())
    const leadership = observe('leadership', await db.elect('leader'))
    await asStranger(() => leadership.resign())
    const session = observe('session', await db.session())
    await asStranger(() => session.close())
  },
  async 'a connection that a stranger closes'(t) {
    const own = await connect()
    own.onState(t.spy('onState'))
    own.clerk.onPermanentError!(t.spy('onPermanentError'))
    t.onAbort('lock', await own.lock(`own/${t.name}`))
    t.onAbort('session', await own.session())
    const mirror = await own.kv.mirror('none/')
    mirror.onConnection(t.spy('onConnection'))
    const handler = { changes: t.spy('changes'), synced: t.spy('synced'), end: t.spy('end') }
    const synced = Promise.withResolvers<void>()
    const changed = Promise.withResolvers<void>()
    own.clerk.watch(
      { stream: STREAM_KEYS, topic: Buffer.from('raw'), exact: true },
      { ...handler, synced: () => synced.resolve(handler.synced()), changes: () => changed.resolve(handler.changes()) },
    )
    await synced.promise
    await put('raw')
    await changed.promise
    await asStranger(() => own.close())
  },
  async 'jobs that complete'(t) {
    const name = `jobs of ${t.name}`
    const queue = db.queue(name, { schema: { parse: t.spy('schema', (data: unknown) => data) } })
    const book = t.spy('job.transact', async (txn: Transaction) => txn.put('booked', `${await txn.get('booked')}+`))
    const handler = t.spy('handler', (job: Job) => job.transact(book))
    await using _worker = queue.work(handler, { concurrency: 2 })
    await asStranger(() => Promise.all([1, 2, 3, 4].map((n) => db.queue(name).enqueue(n))))
    await queue.idle()
  },
  async 'jobs that fail or are cancelled'(t) {
    const name = `failing jobs of ${t.name}`
    const queue = db.queue(name, { attempts: 2, backoff: t.spy('backoff', () => 0) })
    const started = Promise.withResolvers<void>()
    const handler = t.spy('handler', (job: Job) => {
      if (job.attempt === 1) throw new Error('the first attempt fails')
      t.onAbort('job', job)
      started.resolve()
      return new Promise((resolve) => job.signal.addEventListener('abort', resolve))
    })
    await using _worker = queue.work(handler, { onError: t.spy('onError') })
    await asStranger(() => db.queue(name).enqueue(1, { id: 'job' }))
    await started.promise
    await asStranger(() => db.queue(name).cancel('job'))
    await t.allHaveRun()
  },
  async bank(t) {
    const bank = db.bank({ crashPoint: t.spy('crashPoint') })
    await Promise.all([bank.open(t.name, 1), bank.open('shared', 0)])
    await bank.transfer(t.name, 'shared', 1)
  },
  async effects(t) {
    const machines = await connect({ group: 'mailer' })
    const started = Promise.withResolvers<void>()
    const handler = t.spy('handler', (_: unknown, attempt: { signal: AbortSignal }) => {
      t.onAbort('handler', attempt)
      started.resolve()
      return new Promise((resolve) => attempt.signal.addEventListener('abort', resolve))
    })
    mailer.handleEffects(machines, { [t.name]: handler }, { onError: t.spy('onError') })
    await asStranger(() => machines.machine(mailer).send(t.name))
    await started.promise
    await asStranger(() => machines.clerk.close())
  },
  async 'an effect that times out'(t) {
    const machines = await connect({ group: 'mailer' })
    const name = `slow ${t.name}`
    const handler = (_: unknown, { signal }: { signal: AbortSignal }) => {
      t.onAbort('handler', { signal })
      return new Promise((resolve) => signal.addEventListener('abort', resolve))
    }
    mailer.handleEffects(machines, { [name]: handler }, { timeout: 1, tries: 1 })
    await asStranger(() => machines.machine(mailer).send(name))
  },
  async 'edits and listeners of a workspace'(t) {
    const source = t.spy('connect', () => connect())
    await using workspace = await workspaceOf(source, `edits-${t.name}`)
    const copy = await workspace.open('text', record({ text: sharedText() }))
    const text = copy.text('text')
    text.onChange(t.spy('onChange'))
    asStranger(() => text.splice(0, 0, 'x'))
    copy.edit(t.spy('edit'))
    await asStranger(() => copy.sync())
  },
  async 'transactions of a workspace'(t) {
    await using workspace = await workspaceOf(db, `txn-${t.name}`, { onConflict: t.spy('onConflict') })
    await using other = await workspaceOf(rival, `rival-${t.name}`)
    const key = `seats/${t.name}`
    const [mine, theirs] = [await workspace.open(key, counter()), await other.open(key, counter())]
    await workspace.txn(t.spy('txn', (txn) => txn.edit(mine, (seats) => seats.add(txn.read(mine) + 1))))
    theirs.edit((seats) => seats.add(1))
    await theirs.sync()
    await asStranger(() => workspace.sync())
  },
  async 'migration of a copy'(t) {
    await using older = await workspaceOf(rival, `older-${t.name}`)
    await using newer = await workspaceOf(db, `newer-${t.name}`)
    const old = await older.open(`migrated/${t.name}`, counter())
    old.edit((sum) => sum.add(1))
    await old.sync()
    const options = { typeVersion: 2, migrate: t.spy('migrate') }
    const copy = await newer.open(`migrated/${t.name}`, record({ sum: counter() }), options)
    await asStranger(() => copy.pull())
  },
  async 'log of an embedded cluster'(t) {
    await using own = await startEmbedded({ replicas: 1, onLog: t.spy('onLog') })
    await asStranger(() => own.crash('r1'))
  },
}

test.each(Object.entries(ROWS))('callbacks run in the async context of their call: %s', async (_, row) => {
  const tenants = TENANTS.map((name) => new Tenant(name))
  await Promise.all(tenants.map((t) => context.run(t.name, () => row(t).then(() => t.allHaveRun()))))
  for (const { name, ran } of tenants) {
    const found = [...ran].flatMap(([what, contexts]) => [...contexts].map((each) => `${what} in ${each}`))
    expect(found).toEqual([...ran.keys()].map((what) => `${what} in ${name}`))
  }
})
