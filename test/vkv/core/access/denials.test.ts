// What a token allows of the store: every operation, query and watch there is, each name in them,
// and each step of a transaction.
import fc from '../../../kit/seeded-fast-check.ts'
import { OP_ETCD_TXN, QUERY_ETCD_LEASES } from '@coppice/vkv/etcd'
import { expect, test } from 'vitest'
import { encodePurgeHistory } from '../../../../packages/vkv/src/core/wire/operations/purge-history.ts'
import { encodeWaiters } from '../../../../packages/vkv/src/core/wire/queries/waiters.ts'
import { encodeListQuotas, encodeSetQuota } from '../../../../packages/vkv/src/core/wire/quotas.ts'
import { encodeGetChanges } from '../../../../packages/vkv/src/core/native/merges/read-changes.ts'
import { OP_ACQUIRE_PERMIT } from '../../../../packages/vkv/src/core/wire/operations/operations.ts'
import type { Allowed } from '@coppice/replica'
import { nodeBytes } from '@coppice/runtime'
import {
  encodeCondPut,
  encodeCount,
  encodeDelete,
  encodeGet,
  encodeGetMany,
  encodeOnce,
  encodePut,
  encodeRange,
  KvMachine,
  STREAM_KEYS,
} from '@coppice/vkv/core'
import {
  encodeAcquire,
  encodeCacheClose,
  encodeCacheDrop,
  encodeCacheForget,
  encodeCacheKeep,
  encodeCacheLease,
  encodeCacheOpen,
  encodeDeleteRange,
  encodeEndSession,
  encodeKeepAlive,
  encodeIndexAgo,
  encodeOpenSession,
  encodeRevokeLeases,
  encodePastOfKey,
  encodePastRange,
  encodeEntries,
  encodeEntry,
  encodeGetMergeable,
  encodeExpire,
  encodeIncrement,
  encodeMerge,
  encodeClear,
  encodeLimit,
  encodeQueueQuery,
  encodeRelease,
  encodeWork,
  jobName,
  OP_OPEN_STICKY_SESSION,
  OP_OPEN_WORKER_SESSION,
  QUERY_DEAD_JOBS,
  QUERY_JOB,
  QUERY_PAYLOAD,
  QUERY_JOBS,
  QUERY_QUEUES,
  QUERY_SUMMARIES,
  STEP_CANCEL,
  STEP_COMPLETE,
  STEP_ENQUEUE,
  STEP_INCREMENT,
  STEP_RETRY,
  encodeRenew,
  encodeTxn,
  END_CLOSED,
  END_REVOKED,
  EXISTS,
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
  type Step,
  STEP_DELETE,
  RANGE_UNCHANGED,
  STEP_GET,
  STEP_PUT,
  STEP_PUT_LASTING,
  STREAM_LOCKS,
  STREAM_SESSIONS,
  TABLE_SESSIONS,
  VALUE_EQUAL,
  VERSION_EQUAL,
  writeLockTopic,
} from '@coppice/vkv/internal'
import { Writer } from '@coppice/protocol'
import { bytes } from '../../support/machine-help.ts'

const machine = new KvMachine(nodeBytes)
const TABLE_KEYS = 0
const TABLE_LOCKS = 1
const STREAM_CACHES = 3

type ScopeName = 'read' | 'write' | 'lock'
/** Makes one of its names; the test decides which of them are outside. */
type Name = (text: string) => Uint8Array
interface Case {
  /** A scope that serves as well as those in `needs`. */
  readonly or?: ScopeName
  readonly of: string
  /** All of them are needed. */
  readonly needs: readonly ScopeName[]
  readonly make: (name: Name) => Uint8Array
}

const allowed = (scopes: readonly ScopeName[], ...prefixes: string[]): Allowed => ({
  read: scopes.includes('read'),
  write: scopes.includes('write'),
  lock: scopes.includes('lock'),
  prefixes: prefixes.map(bytes),
})
const inside: Name = (text) => bytes(`in/${text}`)
const owner = bytes('owner')
const value = bytes('value')

const mergeOf = (key: Uint8Array) => {
  const lca = { version: 0 }
  return { key, type: bytes('set'), typeVersion: 1, rule: bytes(''), lca, incoming: { value: bytes('[]') } }
}

const PURGE: Case = { of: 'purge', needs: ['read', 'write', 'lock'], make: () => encodePurgeHistory(3) }
/** test/vkv/core/store/quotas.test.ts has the rules for this operation. */
const SET_QUOTA: Case = { of: 'quota', needs: [], make: (n) => encodeSetQuota(n('a'), 3) }
const OPERATIONS: readonly Case[] = [
  { of: 'put', needs: ['write'], make: (n) => encodePut(n('a'), value) },
  {
    of: 'put with a guard',
    needs: ['write'],
    make: (n) =>
      encodePut(n('a'), value, {
        guards: [
          { lock: n('l'), fence: 3 },
          { lock: n('m'), fence: 4 },
        ],
      }),
  },
  { of: 'put if a version', needs: ['read', 'write'], make: (n) => encodePut(n('a'), value, { ifVersion: 0 }) },
  { of: 'delete', needs: ['write'], make: (n) => encodeDelete(n('a')) },
  { of: 'delete if a version', needs: ['read', 'write'], make: (n) => encodeDelete(n('a'), { ifVersion: 7 }) },
  { of: 'condPut', needs: ['read', 'write'], make: (n) => encodeCondPut(n('a'), value, undefined) },
  {
    of: 'put under an idempotency key',
    needs: ['write'],
    make: (n) => encodeOnce({ key: bytes('mine'), keepMs: 9 }, encodePut(n('a'), value)),
  },
  {
    of: 'put that is known as a conditional one',
    needs: ['read', 'write'],
    make: (n) =>
      encodeOnce(
        { key: bytes('mine'), keepMs: 9, knownAs: encodePut(n('b'), value, { ifVersion: 1 }) },
        encodePut(n('a'), value),
      ),
  },
  {
    of: 'update under an idempotency key',
    needs: ['read', 'write'],
    make: (n) => encodeOnce({ key: bytes('mine'), keepMs: 9, anyValue: true }, encodePut(n('a'), value)),
  },
  {
    of: 'increment',
    needs: ['read', 'write'],
    make: (n) => encodeIncrement(n('a'), -3, 9, [{ lock: n('l'), fence: 3 }]),
  },
  { of: 'expire', needs: ['write'], make: (n) => encodeExpire(n('a'), 9, [{ lock: n('l'), fence: 3 }]) },
  { of: 'acquire', needs: ['lock'], make: (n) => encodeAcquire(n('l'), owner, 1_000, 0) },
  {
    of: 'permit',
    needs: ['lock'],
    make: (n) =>
      encodeAcquire(n(`s/permit/${'1-of-1-'.padEnd(40, 'x')}`), owner, 1_000, 0, undefined, OP_ACQUIRE_PERMIT),
  },
  { of: 'renew', needs: ['lock'], make: (n) => encodeRenew(n('l'), owner, 3, 1_000) },
  { of: 'release', needs: ['lock'], make: (n) => encodeRelease(n('l'), owner, 3) },
  { of: 'open session', needs: ['lock'], make: () => encodeOpenSession(1_000, bytes('host:1')) },
  {
    of: 'open sticky session',
    needs: ['lock'],
    make: () => encodeOpenSession(1_000, bytes('host:1'), OP_OPEN_STICKY_SESSION),
  },
  {
    of: 'open session of a worker',
    needs: ['lock'],
    make: () => encodeOpenSession(1_000, bytes('host:1'), OP_OPEN_WORKER_SESSION),
  },
  {
    of: 'work',
    needs: ['read', 'write', 'lock'],
    make: (n) => encodeWork({ session: 3, queue: n('q'), wanted: 1, reports: [] }),
  },
  { of: 'limit', needs: ['write'], make: (n) => encodeLimit(n('q'), 'pause') },
  {
    of: 'clear',
    needs: ['write'],
    make: (n) => encodeClear({ queue: n('q'), state: 'dead', minAgeMs: 0, cursor: bytes('') }),
  },
  {
    of: 'txn on jobs',
    needs: ['write'],
    make: (n) =>
      encodeTxn({
        guards: [],
        comparisons: [],
        success: [
          { kind: STEP_ENQUEUE, key: jobName(n('q'), value), delayMs: 0, value },
          { kind: STEP_ENQUEUE, key: jobName(n('u'), value), delayMs: 0, value, attempts: 3 },
          { kind: STEP_COMPLETE, key: jobName(n('r'), value), session: 3, token: 4 },
        ],
        failure: [
          { kind: STEP_CANCEL, key: jobName(n('s'), value) },
          { kind: STEP_RETRY, key: jobName(n('t'), value) },
        ],
      }),
  },
  {
    of: 'txn with an increment',
    needs: ['read', 'write'],
    make: (n) =>
      encodeTxn({
        guards: [],
        comparisons: [],
        success: [{ kind: STEP_INCREMENT, key: n('a'), by: 1, ttlMs: 0 }],
        failure: [],
      }),
  },
  { of: 'keep alive', needs: ['lock'], make: () => encodeKeepAlive([3, 4]) },
  { of: 'end session', needs: ['lock'], make: () => encodeEndSession(3, END_CLOSED) },
  { of: 'open cache', needs: ['read'], make: () => encodeCacheOpen(1_000) },
  { of: 'keep cache', needs: ['read'], make: () => encodeCacheKeep(3) },
  { of: 'cache a key', needs: ['read'], make: (n) => encodeCacheLease(3, n('a')) },
  {
    of: 'forget cached keys',
    needs: ['read'],
    make: (n) =>
      encodeCacheForget(3, [
        { key: n('a'), upTo: 5 },
        { key: n('b'), upTo: 6 },
      ]),
  },
  { of: 'drop cache', needs: ['read'], make: () => encodeCacheDrop(3, 9) },
  { of: 'close cache', needs: ['read'], make: () => encodeCacheClose(3) },
  {
    of: 'merge',
    needs: ['read', 'write'],
    make: (n) => encodeMerge([mergeOf(n('a')), mergeOf(n('b'))], [{ lock: n('l'), fence: 3 }]),
  },
  { of: 'revoke leases', needs: ['write'], make: (n) => encodeRevokeLeases([n('a'), n('b')]) },
  {
    of: 'delete a range',
    needs: ['read', 'write'],
    make: (n) => encodeDeleteRange({ prefix: n('a') }, 0, [{ lock: n('l'), fence: 3 }]),
  },
  {
    of: 'txn',
    needs: ['read', 'write'],
    make: (n) =>
      encodeTxn({
        guards: [{ lock: n('l'), fence: 3 }],
        comparisons: [
          { key: n('a'), relation: EXISTS },
          { key: n('b'), relation: VERSION_EQUAL, version: 3 },
          { key: n('c'), relation: VALUE_EQUAL, value },
          { key: n('e'), relation: RANGE_UNCHANGED, behindStart: false, end: n('f'), since: 3, keys: 4 },
        ],
        success: [
          { kind: STEP_GET, key: n('d') },
          { kind: STEP_PUT, key: n('e'), value },
          { kind: STEP_DELETE, key: n('f') },
        ],
        failure: [{ kind: STEP_PUT, key: n('g'), value }],
      }),
  },
  {
    of: 'txn with a ttl',
    needs: ['write'],
    make: (n) =>
      encodeTxn({
        guards: [],
        comparisons: [],
        success: [{ kind: STEP_PUT_LASTING, key: n('a'), value, ttlMs: 9, session: 0 }],
        failure: [],
      }),
  },
]

const QUERIES: readonly Case[] = [
  { of: 'get', needs: ['read'], make: (n) => encodeGet(n('a')) },
  { of: 'get of a mergeable value', needs: ['read'], make: (n) => encodeGetMergeable(n('a')) },
  { of: 'changes of a mergeable value', needs: ['read'], make: (n) => encodeGetChanges(n('a'), 1, 1, false) },
  {
    of: 'getMany',
    needs: ['read'],
    make: (n) => encodeGetMany([n('a'), n('b')], [{ lock: n('l'), fence: 3 }]),
  },
  {
    of: 'range',
    needs: ['read'],
    make: (n) => encodeRange({ table: TABLE_KEYS, prefix: n('a'), limit: 5 }),
  },
  { of: 'get of the past', needs: ['read'], make: (n) => encodePastOfKey(QUERY_GET_AT, n('a'), 7) },
  { of: 'versions', needs: ['read'], make: (n) => encodePastOfKey(QUERY_VERSIONS, n('a'), 7) },
  {
    of: 'range of the past',
    needs: ['read'],
    make: (n) => encodePastRange(QUERY_RANGE_AT, { prefix: n('a'), at: 7, limit: 5 }),
  },
  {
    of: 'what has changed',
    needs: ['read'],
    make: (n) => encodePastRange(QUERY_CHANGED, { prefix: n('a'), at: 7, limit: 5 }),
  },
  { of: 'entry', needs: ['read'], make: (n) => encodeEntry(n('a')) },
  { of: 'entries', needs: ['read'], make: (n) => encodeEntries([n('a'), n('b')]) },
  { of: 'waiters', needs: ['read'], or: 'lock', make: (n) => encodeWaiters(n('a')) },
  { of: 'a page of waiters', needs: ['read'], or: 'lock', make: (n) => encodeWaiters(n('a'), 7) },
  { of: 'payload', needs: ['read'], make: (n) => encodeQueueQuery(QUERY_PAYLOAD, jobName(n('q'), value)) },
  { of: 'job', needs: ['read'], make: (n) => encodeQueueQuery(QUERY_JOB, jobName(n('q'), value)) },
  { of: 'queues', needs: ['read'], make: (n) => encodeQueueQuery(QUERY_QUEUES, n('q'), false, bytes('')) },
  { of: 'summaries', needs: ['read'], make: (n) => encodeQueueQuery(QUERY_SUMMARIES, n('q'), false, bytes('')) },
  { of: 'jobs', needs: ['read'], make: (n) => encodeQueueQuery(QUERY_JOBS, n('q'), true, bytes(''), 'ready') },
  { of: 'dead jobs', needs: ['read'], make: (n) => encodeQueueQuery(QUERY_DEAD_JOBS, n('q'), true, bytes('')) },
  { of: 'quotas', needs: ['read'], make: encodeListQuotas },
  { of: 'index of a time ago', needs: ['read'], make: () => encodeIndexAgo(7) },
  { of: 'count', needs: ['read'], make: (n) => encodeCount(TABLE_KEYS, { prefix: n('a') }) },
]

/** Which first bytes are known to the machine's own validation. */
function known(problemOf: (b: Uint8Array) => string | undefined): number[] {
  return Array.from({ length: 256 }, (_, kind) => kind).filter(
    // test/vkv/core/etcd/apply.test.ts has the table for the etcd requests.
    (kind) =>
      (kind < OP_ETCD_TXN || kind > QUERY_ETCD_LEASES) &&
      problemOf(new Uint8Array([kind, 0, 0]))?.startsWith('unknown') !== true,
  )
}

const kindsOf = (cases: readonly Case[]): number[] =>
  [...new Set(cases.map(({ make }) => make(inside)[0]!))].sort((a, b) => a - b)

test('the tables of this test cover every operation and query of the store', () => {
  expect(kindsOf([...OPERATIONS, PURGE, SET_QUOTA])).toEqual(known((b) => machine.validateOperation(b, 0, b.length)))
  expect(kindsOf(QUERIES)).toEqual(known((b) => machine.validateQuery(b, 0, b.length)))
})

const ALL = [
  ...OPERATIONS.map((each) => ['operation', each.of, each] as const),
  ...QUERIES.map((each) => ['query', each.of, each] as const),
]

test.each(ALL)('the %s %s needs its scopes and no other', (what, _, { needs, or, make }) => {
  const b = make(inside)
  const denialFor = (scopes: readonly ScopeName[]) =>
    machine.denialOf(what, b, 0, b.length, allowed(scopes, 'other/', 'in/'))
  expect(denialFor(needs)).toBeUndefined()
  if (or !== undefined) expect(denialFor([or])).toBeUndefined()
  for (const scope of needs) {
    const denial = denialFor((['read', 'write', 'lock'] as const).filter((each) => each !== scope && each !== or))
    expect(denial).toMatchObject({ why: 'scope', message: expect.stringContaining(`the scope ${scope}`) })
  }
})

test.each(ALL)('the prefixes limit each name in the %s %s', (what, _, { needs, make }) => {
  const names: string[] = []
  make((text) => inside((names.push(text), text)))
  for (const stranger of names) {
    const b = make((text) => (text === stranger ? bytes(`on/${text}`) : inside(text)))
    expect(machine.denialOf(what, b, 0, b.length, allowed(needs))).toBeUndefined()
    expect(machine.denialOf(what, b, 0, b.length, allowed(needs, 'in/'))).toMatchObject({
      why: 'prefix',
      message: expect.stringContaining('"in/"'),
    })
  }
})

test('a purge of the history needs all three scopes, and no prefixes', () => {
  const b = PURGE.make(inside)
  const why = (...rights: Parameters<typeof allowed>) =>
    machine.denialOf('operation', b, 0, b.length, allowed(...rights))?.why
  expect([why(PURGE.needs), why(PURGE.needs, 'in/')]).toEqual([undefined, 'prefix'])
  for (const scope of PURGE.needs) expect(why(PURGE.needs.filter((each) => each !== scope))).toBe('scope')
})

test('an operation inside a larger buffer gets the same denial', () => {
  for (const [what, , { needs, make }] of ALL) {
    const own = make(inside)
    const b = new Uint8Array(own.length + 20).fill(255)
    b.set(own, 10)
    expect(machine.denialOf(what, b, 10, 10 + own.length, allowed(needs, 'in/'))).toBeUndefined()
  }
})

const step: fc.Arbitrary<Step> = fc
  .tuple(fc.constantFrom(STEP_GET, STEP_PUT, STEP_DELETE), fc.constantFrom('in/', 'on/'), fc.uuid())
  .map(([kind, prefix, id]) => {
    const key = bytes(prefix + id)
    return kind === STEP_PUT ? { kind, key, value } : { kind, key }
  })

test('a transaction is allowed exactly when each of its steps is', async () => {
  const steps = fc.array(step, { maxLength: 4 })
  await fc.assert(
    fc.property(steps, steps, fc.subarray<ScopeName>(['read', 'write', 'lock']), (success, failure, scopes) => {
      const b = encodeTxn({ guards: [], comparisons: [], success, failure })
      const token = allowed(scopes, 'in/')
      const mayAll = [...success, ...failure].every(
        ({ kind, key }) =>
          key[1] === 'n'.charCodeAt(0) && key[0] === 'i'.charCodeAt(0) && token[kind === STEP_GET ? 'read' : 'write'],
      )
      const may = mayAll && (token.read || token.write)
      expect(machine.denialOf('operation', b, 0, b.length, token) === undefined).toBe(may)
    }),
  )
})

test('the denial for a read-only token names the step that writes', () => {
  const get = (key: string): Step => ({ kind: STEP_GET, key: bytes(key) })
  const success: Step[] = [get('a'), get('b'), { kind: STEP_DELETE, key: bytes('c') }]
  const b = encodeTxn({ guards: [], comparisons: [], success, failure: [] })
  expect(machine.denialOf('operation', b, 0, b.length, allowed(['read']))?.message).toBe(
    'step 3 of a transaction needs the scope write, which this token does not have',
  )
})

const range = (span: { prefix?: string; start?: string; end?: string; after?: string }, table = TABLE_KEYS) =>
  encodeRange({
    table: table as 0,
    limit: 5,
    ...Object.fromEntries(Object.entries(span).map(([name, text]) => [name, bytes(text)])),
  })

test.each([
  ['its prefix', { prefix: 'in/' }, true],
  ['a part of it', { start: 'in/a', end: 'in/b' }, true],
  ['behind its first key', { prefix: 'in/', after: 'in/a' }, true],
  ['up to the key behind it', { start: 'in/a', end: 'in0' }, true],
  ['everything', {}, false],
  ['a shorter prefix', { prefix: 'in' }, false],
  ['from a key on without an end', { start: 'in/a' }, false],
  ['beyond its end', { start: 'in/a', end: 'in0a' }, false],
  ['from before it', { start: 'im', end: 'in/b' }, false],
  ['the records of its keys', { prefix: '\0etcd/key/in/' }, true],
  ['the records of others', { prefix: '\0etcd/key/im' }, false],
  ['records and all behind them', { start: '\0etcd/key/in/a', end: 'in/b' }, false],
  ['records without an end', { start: '\0etcd/key/in/a' }, false],
])('a range over %s is checked against the prefixes of the token', (_, span, may) => {
  for (const table of [TABLE_KEYS, TABLE_LOCKS]) {
    const b = range(span, table)
    expect(machine.denialOf('query', b, 0, b.length, allowed(['read'], 'in/')) === undefined).toBe(may)
  }
})

test('the sessions of others need a token without prefixes', () => {
  const list = range({}, TABLE_SESSIONS)
  const revoke = encodeEndSession(3, END_REVOKED)
  const query = (token: Allowed) => machine.denialOf('query', list, 0, list.length, token)
  const operation = (token: Allowed) => machine.denialOf('operation', revoke, 0, revoke.length, token)
  for (const denial of [query, operation]) {
    expect(denial(allowed(['lock']))).toBeUndefined()
    expect(denial(allowed(['lock'], 'in/'))?.why).toBe('prefix')
  }
})

function lockTopic(name: string): Uint8Array {
  const w = new Writer(64)
  writeLockTopic(w, bytes(name), owner)
  return w.take()
}

test.each([
  ['a key', STREAM_KEYS, true, bytes('in/a'), ['read']],
  ['keys', STREAM_KEYS, false, bytes('in/'), ['read']],
  ['a lock', STREAM_LOCKS, true, lockTopic('in/l'), ['read', 'lock']],
  ['a session', STREAM_SESSIONS, true, new Uint8Array(8), ['read', 'lock']],
  ['a cache', STREAM_CACHES, true, new Uint8Array(8), ['read']],
] as const)('any one of its scopes allows a watch of %s', (_, stream, exact, topic, scopes) => {
  for (const scope of ['read', 'write', 'lock'] as const) {
    const denial = machine.denialOfWatch(stream, exact, topic, allowed([scope], 'in/'))
    expect(denial?.why).toBe((scopes as readonly string[]).includes(scope) ? undefined : 'scope')
  }
})

test.each([
  ['a foreign key', STREAM_KEYS, true, bytes('on/a')],
  ['a shorter prefix', STREAM_KEYS, false, bytes('in')],
  ['all keys', STREAM_KEYS, false, bytes('')],
  ['a foreign lock', STREAM_LOCKS, true, lockTopic('on/l')],
  ['all locks', STREAM_LOCKS, false, bytes('')],
  ['all locks with names of one length', STREAM_LOCKS, false, new Uint8Array([4, 0])],
  ['all sessions', STREAM_SESSIONS, false, bytes('')],
  ['all caches', STREAM_CACHES, false, bytes('')],
])('a watch of %s is outside the prefix of the token', (_, stream, exact, topic) => {
  const scopes = ['read', 'write', 'lock'] as const
  expect(machine.denialOfWatch(stream, exact, topic, allowed(scopes))).toBeUndefined()
  expect(machine.denialOfWatch(stream, exact, topic, allowed(scopes, 'in/'))?.why).toBe('prefix')
})

test('a watch of an unknown stream is denied to every token', () => {
  expect(machine.denialOfWatch(200, true, bytes('a'), allowed(['read', 'write', 'lock']))?.why).toBe('scope')
})

test('a denial shows a name as text or as bytes', () => {
  const of = (key: Uint8Array) => {
    const b = encodeGet(key)
    return machine.denialOf('query', b, 0, b.length, allowed(['read'], 'a/', 'b/', 'c/', 'd/', 'e/'))?.message
  }
  const token = 'this token allows only names that begin with "a/" or "b/" or "c/", or one of 2 other prefixes'
  expect(of(bytes('größe'))).toBe(`get "größe": ${token}`)
  expect(of(new Uint8Array([255, 1]))).toBe(`get %ff%01: ${token}`)
  expect(of(bytes(`x${'ö'.repeat(400)}`))).toBe(`get "x${'ö'.repeat(31)}"…: ${token}`)
  expect(of(bytes('x'.repeat(900)))).toBe(`get "${'x'.repeat(64)}"…: ${token}`)
})

test('a put is invalid if it is known as nothing, as a truncated put or as another kind of operation', () => {
  const put = encodePut(inside('a'), value)
  for (const knownAs of [bytes(''), put.subarray(0, 2), encodeDelete(inside('a'))]) {
    const operation = encodeOnce({ key: owner, keepMs: 9, knownAs }, put)
    expect(machine.validateOperation(operation, 0, operation.length)).toMatch(/empty|truncated|another kind/)
  }
})
