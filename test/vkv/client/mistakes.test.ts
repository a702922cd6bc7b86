// Mistakes that a compiler would have found, made without one: each is refused before anything is
// sent, with a message that names it.
import { Db } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { World } from '../support/memory-clerk.ts'

const WHO_KNOWS = undefined as never
const untyped = (steps: object) => steps as Record<'get' | 'getMany' | 'delete', (...args: unknown[]) => never>

const MISTAKES: readonly (readonly [message: string, call: (db: Db) => unknown])[] = [
  [
    'put: unknown option "tttl"; the options are signal, timeout, ttl',
    (db) => db.kv.put('k', 'v', { tttl: '1s' } as never),
  ],
  ['put: options must be an object, not number', (db) => db.kv.put('k', 'v', 5 as never)],
  ['put: options must be an object, not Null', (db) => db.kv.put('k', 'v', null as never)],
  [
    'ifVersion must be a version (an integer of at least 0), not "1"',
    (db) => db.kv.put('k', 'v', { ifVersion: '1' as never }),
  ],
  ['ifVersion must be a version (an integer of at least 0), not -1', (db) => db.kv.delete('k', { ifVersion: -1 })],
  [
    'putMany: unknown option "ifAbsent"; the options are key, value, ttl, session',
    (db) => db.kv.putMany([{ key: 'k', value: 'v', ifAbsent: true } as never]),
  ],
  ['delete: unknown option "ttl"', (db) => db.kv.delete('k', { ttl: '1s' } as never)],
  ['condPut: unknown option "ttll"', (db) => db.kv.condPut('k', 'a', 'b', { ttll: 1 } as never)],
  ['condPut: the new value is undefined; to delete the key, pass DELETE', (db) => db.kv.condPut('k', 'a', WHO_KNOWS)],
  ['increment: the amount is undefined', (db) => db.kv.increment('k', undefined)],
  ['increment: the amount is undefined', (db) => db.kv.txn().increment('k', undefined, { ttl: 1 })],
  ['increment: the amount is undefined', (db) => db.kv.txn().else((b) => b.increment('k', undefined))],
  ['increment: the amount is undefined', (db) => db.kv.transact((t) => t.increment('k', undefined))],
  ['weight is undefined', (db) => db.semaphore('s', { limit: 2 }).acquire({ weight: WHO_KNOWS })],
  ['ttl', (db) => db.kv.expire('k', WHO_KNOWS)],
  ['update: expected a function, not undefined', (db) => db.kv.update('k', WHO_KNOWS)],
  ['update: unknown option "ifVersion"', (db) => db.kv.update('k', () => 'v', { ifVersion: 1 } as never)],
  ['get: unknown option "timeoutMs"', (db) => db.kv.get('k', { timeoutMs: 1 } as never)],
  [
    `consistency must be 'linearizable' or 'stale', not "eventual"`,
    (db) => db.kv.get('k', { consistency: 'eventual' as never }),
  ],
  [`from must be 'any' or 'primary', not "nearest"`, (db) => db.kv.getEntry('k', { from: 'nearest' as never })],
  ['getMany: expected a list of keys, not string', (db) => db.kv.getMany('abc' as never)],
  ['range: unknown option "prefx"', (db) => db.kv.range({ prefx: 'a' } as never)],
  ['range: options must be an object, not string', (db) => db.kv.keys('a' as never)],
  ['count: unknown option "limit"', (db) => db.kv.count({ limit: 1 } as never)],
  ['watch: unknown option "form"', (db) => db.kv.watch('a', { form: 1 } as never)],
  [
    'commit: unknown option "ifVersion"',
    (db) =>
      db.kv
        .txn()
        .put('k', 'v')
        .commit({ ifVersion: 1 } as never),
  ],
  ['put: unknown option "tttl"; the options are ttl, session', (db) => db.kv.txn().put('k', 'v', { tttl: 1 } as never)],
  ['put: unknown option "ifVersion"', (db) => db.kv.txn().put('k', 'v', { ifVersion: 1 } as never)],
  ['put: options must be an object, not string', (db) => db.kv.txn().else((b) => b.put('k', 'v', '5m' as never))],
  ['delete: unknown option "ifVersion"', (db) => untyped(db.kv.txn()).delete('k', { ifVersion: 1 })],
  ['get: unknown option "at"; in a transaction', (db) => untyped(db.kv.txn()).get('k', { at: 1 })],
  ['delete: unknown option "ifVersion"', (db) => db.kv.txn().else((b) => untyped(b).delete('k', { ifVersion: 1 }))],
  ['get: unknown option "at"; in a transaction', (db) => db.kv.txn().else((b) => untyped(b).get('k', { at: 1 }))],
  ['delete: unknown option "ifVersion"', (db) => db.kv.transact((t) => untyped(t).delete('k', { ifVersion: 1 }))],
  ['get: unknown option "at"; in a transaction', (db) => db.kv.transact((t) => untyped(t).get('k', { at: 1 }))],
  ['getMany: unknown option "at"', (db) => db.kv.transact((t) => untyped(t).getMany(['k'], { at: 1 }))],
  ['session null is not a valid session', (db) => db.kv.put('k', 'v', { session: null as never })],
  ['session undefined is not a valid session', (db) => db.kv.put('k', 'v', { session: {} as never })],
  ['session undefined is not a valid session', (db) => db.kv.txn().put('k', 'v', { session: {} as never })],
  [`typed: the schema's parse: expected a function, not undefined`, (db) => db.kv.typed(WHO_KNOWS)],
  [
    'lock: unknown option "tll"; the options are signal, timeout, ttl, wait',
    (db) => db.lock('l', { tll: '1s' } as never),
  ],
  ['lock name: expected a string or bytes, not undefined', (db) => db.lock(WHO_KNOWS)],
  ['lock name is empty', (db) => db.lock('')],
  ['withLock: expected a function, not undefined', (db) => db.withLock('l', WHO_KNOWS)],
  ['withLock: expected a function, not undefined', (db) => db.withLock('l', { ttl: '1s' }, WHO_KNOWS)],
  ['withLock: the options must come before', (db) => db.withLock('l', (() => 1) as never, { wait: 0 } as never)],
  ['withLocks: the options must come before', (db) => db.withLocks(['l'], (() => 1) as never, { wait: 0 } as never)],
  ['elect: unknown option "vaule"', (db) => db.elect('e', { vaule: 'x' } as never)],
  ['value of a leader: expected a string, not Object', (db) => db.elect('e', { value: {} as never })],
  ['election name: expected a string or bytes, not number', (db) => db.leader(5 as never)],
  ['observe: unknown option "wait"', (db) => db.observe('e', { wait: 1 } as never).next()],
  ['locks: unknown option "limit"', (db) => db.locks({ limit: 1 } as never).next()],
  ['session: unknown option "tll"', (db) => db.session({ tll: '1s' } as never)],
  ['name of a session: expected a string, not number', (db) => db.session({ name: 5 as never })],
  ['cached: unknown option "leese"', (db) => db.cached({ leese: '1s' } as never)],
  ['put: ifVersion is undefined; leave the option out', (db) => db.kv.put('k', 'v', { ifVersion: WHO_KNOWS })],
  ['put: ifAbsent is undefined', (db) => db.kv.put('k', 'v', { ifAbsent: WHO_KNOWS })],
  ['delete: ifVersion is undefined', (db) => db.kv.delete('k', { ifVersion: WHO_KNOWS })],
  ['txn: version is undefined', (db) => db.kv.txn().if('k', { exists: true, version: WHO_KNOWS })],
  ['unchanged: prefix is undefined', (db) => db.kv.txn().unchanged({ prefix: WHO_KNOWS }, 1)],
  ['range: prefix is undefined', (db) => db.kv.range({ prefix: WHO_KNOWS })],
  ['range: after is undefined; leave the option out, or pass a key', (db) => db.kv.keys({ after: WHO_KNOWS })],
  ['count: through is undefined', (db) => db.kv.count({ through: WHO_KNOWS })],
  ['deleteRange: start is undefined', (db) => db.kv.deleteRange({ prefix: 'a', start: WHO_KNOWS })],
  ['deleteRange: end is undefined', (db) => db.kv.deleteRange({ prefix: 'a', end: WHO_KNOWS })],
  ['deleteRange: end is empty', (db) => db.kv.deleteRange({ end: '' })],
  ['deleteRange: end is empty', (db) => db.kv.deleteRange({ prefix: 'a', end: new Uint8Array() })],
  ["prefix: expected a prefix, which is '' for all keys, not undefined", (db) => db.kv.prefix(WHO_KNOWS)],
  ['typed: prefix is undefined', (db) => db.kv.typed({ parse: String }, { prefix: WHO_KNOWS })],
  ['watch: expected a prefix', (db) => db.kv.watch(WHO_KNOWS)],
  ['mirror: expected a prefix', (db) => db.kv.mirror(WHO_KNOWS)],
  ['locks: prefix is undefined', (db) => db.locks({ prefix: WHO_KNOWS }).next()],
  ['releaseLock: token is undefined', (db) => db.releaseLock('l', { token: WHO_KNOWS })],
  ['lock: token is undefined', (db) => db.lock('l', { token: WHO_KNOWS })],
  ['ttl: undefined is not a valid duration', (db) => db.kv.expire('k', WHO_KNOWS)],
  ['expire: unknown option "ttl"', (db) => db.kv.expire('k', '1s', { ttl: '1s' } as never)],
  ['revokeSession: unknown option "timeOut"', (db) => db.revokeSession(1, { timeOut: 1 } as never)],
  ['bank: unknown option "ttl"', (db) => db.bank({ ttl: 1 } as never)],
  ['get: unknown option "at"', (db) => db.cached().get('k', { at: 1 } as never)],
  ['resolve: unknown option "wait"', (db) => db.resolve(1, { wait: 1 } as never)],
]

test.each(MISTAKES)('%s', async (message, call) => {
  const world = new World(1)
  const clerk = world.client()
  const db = new Db(clerk, world.ports)
  // Some say so at once, others by their promise.
  const error = await (async () => call(db))().catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
  expect((error as Error).message).toContain(message)
  expect(clerk.submitted).toBe(0)
  expect(clerk.watches).toBe(0)
})
