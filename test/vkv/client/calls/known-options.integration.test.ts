// Every call refuses an option that it does not know, and a duration without a unit or a fixed length.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { startEmbedded, type Duration } from '@coppice/embedded'
import { command, defineMachine } from '@coppice/machine'
import { openWorkspace, record, sharedText } from '@coppice/mergeable'
import { Tokens } from '../../../../packages/clerk/src/client/admin/tokens.ts'
import { start } from '../../../embedded/support/start.ts'

type Calls = Record<string, (options: never) => unknown>

const alarm = defineMachine({
  name: 'alarm',
  version: 1,
  initial: () => ({ rings: 0 }),
  commands: {
    ring: command((state: { rings: number }) => ++state.rings),
    set: command((_state: { rings: number }, _input: undefined, context) => context.after('3600', 'ring')),
  },
})

/** Returns the names of the calls that accept the options, or fail with another error. */
async function unrefused(calls: Calls, options: object, named: string): Promise<string[]> {
  const names: string[] = []
  for (const [name, call] of Object.entries(calls)) {
    const error = await (async () => void (await call(options as never)))().catch((thrown: unknown) => thrown)
    const { code, message } = (error ?? {}) as { code?: string; message?: string }
    if (code !== 'INVALID_ARGUMENT' || !message!.includes(named)) names.push(`${name}: ${message}`)
  }
  return names
}

test('every call refuses an unknown option, and a duration without a unit or a fixed length', async () => {
  const { cluster, db } = await start({ groups: { alarm } })
  const alarms = await cluster.connect({ group: 'alarm' })
  const dir = mkdtempSync(join(tmpdir(), 'coppice-options-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  await using workspace = await openWorkspace(db, { dir })
  const copy = await workspace.open('note', record({ text: sharedText() }))
  const { kv, quotas } = db
  const [lock, lead, session] = [await db.lock('held'), await db.elect('led'), await db.session()]
  const [mirror, registration] = [await kv.mirror('m/'), await kv.register('r', '1')]
  const [cache, bank, semaphore] = [db.cached(), db.bank(), db.semaphore('s', { limit: 1 })]
  const edit = { key: 'n', type: 'counter', lca: { version: 0 }, incoming: { value: '1' } }
  const work = () => undefined

  const timed: Calls = {
    connect: (o) => cluster.connect(o),
    status: (o) => cluster.status(o),
    get: (o) => kv.get('k', o),
    has: (o) => kv.has('k', o),
    getEntry: (o) => kv.getEntry('k', o),
    getMany: (o) => kv.getMany(['k'], o),
    getEntries: (o) => kv.getEntries(['k'], o),
    range: (o) => kv.range(o).toArray(),
    keys: (o) => kv.keys(o).toArray(),
    sizes: (o) => kv.sizes(o).toArray(),
    children: (o) => kv.children(o).toArray(),
    changed: (o) => kv.changed({ since: 1, ...(o as object) }).toArray(),
    count: (o) => kv.count(o),
    history: (o) => kv.history('k', o).next(),
    indexAgo: (o) => kv.indexAgo(1, o),
    watch: (o) => kv.watch('k', o).ready,
    mirror: (o) => kv.mirror('k', o),
    waitFor: (o) => mirror.waitFor(1, o),
    register: (o) => kv.register('k', 'v', o),
    'registration.update': (o) => registration.update('2', o),
    put: (o) => kv.put('k', 'v', o),
    putMany: (o) => kv.putMany([{ key: 'k', value: 'v' }], o),
    condPut: (o) => kv.condPut('k', undefined, 'v', o),
    update: (o) => kv.update('k', () => 'v', o),
    increment: (o) => kv.increment('k', 1, o),
    expire: (o) => kv.expire('k', 1, o),
    delete: (o) => kv.delete('k', o),
    deleteMany: (o) => kv.deleteMany(['k'], o),
    deleteRange: (o) => kv.deleteRange({ prefix: 'k', ...(o as object) }),
    commit: (o) => kv.txn().put('k', 'v').commit(o),
    transact: (o) => kv.transact(work, o),
    merge: (o) => kv.merge([edit], o),
    getMergeable: (o) => kv.getMergeable('n', o),
    lock: (o) => db.lock('l', o),
    withLock: (o) => db.withLock('l', o, work),
    withLocks: (o) => db.withLocks(['l', 'm'], o, work),
    extend: (o) => lock.extend('1m', o),
    detach: (o) => lock.detach(o),
    release: (o) => lock.release(o),
    releaseLock: (o) => db.releaseLock('l', o),
    locks: (o) => db.locks(o).next(),
    acquire: (o) => semaphore.acquire(o),
    withPermit: (o) => semaphore.withPermit(work, o),
    elect: (o) => db.elect('e', o),
    leader: (o) => db.leader('e', o),
    observe: (o) => db.observe('e', o).next(),
    proclaim: (o) => lead.proclaim('v', o),
    resign: (o) => lead.resign(o),
    session: (o) => db.session(o),
    'session.close': (o) => session.close(o),
    sessions: (o) => db.sessions(o).next(),
    revokeSession: (o) => db.revokeSession(1, o),
    'cache.get': (o) => cache.get('k', o),
    'cache.put': (o) => cache.put('k', 'v', o),
    'cache.delete': (o) => cache.delete('k', o),
    'cache.close': (o) => cache.close(o),
    'bank.open': (o) => bank.open('a', 1, o),
    balance: (o) => bank.balance('a', o),
    accounts: (o) => bank.accounts(o),
    transfer: (o) => bank.transfer('a', 'b', 1, o),
    recover: (o) => bank.recover(o),
    audit: (o) => bank.audit(o),
    'quotas.set': (o) => quotas.set('q/', 1_000, o),
    'quotas.delete': (o) => quotas.delete('q/', o),
    'quotas.list': (o) => quotas.list(o),
    resolve: (o) => db.resolve(1, o),
    time: (o) => db.time(o),
    command: (o) => alarms.machine(alarm).ring(undefined, o),
    topic: (o) => alarms.machine(alarm).watch('t', o),
    handleEffects: (o) => alarm.handleEffects(alarms, {}, o),
    sync: (o) => copy.sync(o),
    pull: (o) => copy.pull(o),
    drain: (o) => db.drain(o),
    close: (o) => db.close(o),
  }
  const tokens = new Tokens({ random: Math.random, secrets: undefined, ask: () => Promise.reject(new Error('sent')) })
  const untimed: Calls = {
    startEmbedded: (o) => startEmbedded(o),
    advance: (o) => cluster.advance(1, o),
    typed: (o) => kv.typed({ parse: String }, o),
    edit: (o) => kv.merge([{ ...edit, ...(o as object) }]),
    'txn.put': (o) => kv.txn().put('k', 'v', o),
    't.update': (o) => kv.transact((t) => t.update('k', () => 'v', o)),
    't.range': (o) => kv.transact((t) => t.range(o).toArray()),
    't.count': (o) => kv.transact((t) => t.count(o)),
    campaign: (o) => db.campaign('e', o).next(),
    semaphore: (o) => db.semaphore('s', { limit: 1, ...(o as object) }),
    cached: (o) => db.cached(o),
    bank: (o) => db.bank(o),
    'registration.close': (o) => registration.close(o),
    splice: (o) => copy.text('text').splice(0, 0, 'a', o),
    'tokens.create': (o) => tokens.create({ scopes: ['read'], ...(o as object) }),
  }
  expect(await unrefused({ ...timed, ...untimed }, { timeOut: 1 }, 'timeOut')).toEqual([])
  expect(await unrefused(timed, { timeout: '30' }, 'timeout')).toEqual([])

  const durations: Record<string, (given: { length: Duration }) => unknown> = {
    ttl: ({ length }) => kv.put('k', 'v', { ttl: length }),
    idempotencyTtl: ({ length }) => kv.put('k', 'v', { idempotencyKey: 'a', idempotencyTtl: length }),
    expire: ({ length }) => kv.expire('k', length),
    indexAgo: ({ length }) => kv.indexAgo(length),
    wait: ({ length }) => db.lock('l', { wait: length }),
    'session ttl': ({ length }) => db.session({ ttl: length }),
    lease: ({ length }) => db.cached({ lease: length }),
    delay: ({ length }) => db.queue('q').enqueue({}, { delay: length }),
    silence: ({ length }) => cluster.connect({ silence: length }),
    advance: ({ length }) => cluster.advance(length),
    backoff: ({ length }) => alarm.handleEffects(alarms, {}, { backoff: length }),
    expiresIn: ({ length }) => tokens.create({ scopes: ['read'], expiresIn: length }),
  }
  expect(await unrefused(durations, { length: '3000' }, '"3000"')).toEqual([])
  const month = Temporal.Duration.from({ months: 1 })
  expect(await unrefused(timed, { timeout: month }, 'months')).toEqual([])
  expect(await unrefused(durations, { length: month }, 'months')).toEqual([])
  await expect(alarms.machine(alarm).set()).rejects.toThrow('"3600" is not a valid delay')
  await expect(tokens.create({ scopes: ['read'], prefixes: undefined as never })).rejects.toThrow(
    'prefixes is undefined',
  )
  expect(await kv.keys().toArray()).toEqual(['r'])
})

test('a Temporal.Duration sets a ttl, a timer and a time limit', async () => {
  const hours = (count: number) => Temporal.Duration.from({ hours: count })
  const clock = defineMachine({
    name: 'clock',
    version: 1,
    timeLimit: Temporal.Duration.from({ seconds: 5 }),
    initial: () => ({ rings: 0 }),
    commands: {
      ring: command((state: { rings: number }) => ++state.rings),
      set: command(z.string(), (_state: { rings: number }, text, context) =>
        context.after(Temporal.Duration.from(text), 'ring'),
      ),
    },
  })
  const { cluster, db } = await start({ groups: { clock } }, { timeout: hours(1) })
  const { set, ring } = (await cluster.connect({ group: 'clock' })).machine(clock)
  await db.kv.put('k', 'v', { ttl: hours(2), timeout: hours(1) })
  await set('PT2H')
  // Like a negative number, this makes the timer due at once.
  await set('-PT1H')
  await expect(set('P1Y')).rejects.toThrow('years have no fixed length')
  await cluster.advance(hours(1))
  expect([await db.kv.get('k'), await ring()]).toEqual(['v', 2])
  await cluster.advance(hours(1))
  expect([await db.kv.get('k'), await ring()]).toEqual([undefined, 4])
})
