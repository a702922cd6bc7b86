// Quotas in the state machine, compared with a model that keeps the limits in a map and adds up the keys that exist.
import type { Allowed } from '@coppice/replica'
import {
  decodeGetReply,
  decodeRangeReply,
  encodeCondPut,
  encodeDelete,
  encodePut,
  encodeRange,
  TABLE_KEYS,
} from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import * as wire from '@coppice/vkv/internal'
import { Writer } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { COUNTED_KEYS_PER_STEP } from '../../../../packages/vkv/src/core/store/quotas.ts'
import { encodeOnce } from '../../../../packages/vkv/src/core/wire/operations/idempotency.ts'
import * as quotas from '../../../../packages/vkv/src/core/wire/quotas.ts'
import { rounds } from '../../../kit/index.mjs'
import fc from '../../../kit/seeded-fast-check.ts'
import { bytes, DrivenMachine, text } from '../../support/machine-help.ts'

const setQuota = (prefix: string, limit: number): Uint8Array => quotas.encodeSetQuota(bytes(prefix), limit)
const refusalOf = (m: DrivenMachine, b: Uint8Array): string | undefined => m.machine.quotaRefusal(b, 0, b.length)

function listed(m: DrivenMachine): { prefix: string; limit: number; used: number; isCounting: boolean }[] {
  const { reply } = m.read(quotas.encodeListQuotas())
  return quotas.decodeQuotas(reply).map((quota) => ({ ...quota, prefix: text(quota.prefix)! }))
}

const JOBS = ['a/\0x', 'a/b/\0x', 'c\0x']

function usageOfJob(m: DrivenMachine, name: string): number {
  const found = decodeGetReply(m.read(wire.encodeQueueQuery(wire.QUERY_PAYLOAD, bytes(name))).reply)
  return found === undefined ? 0 : name.length + found.value.length + 100
}

/** The usage of a prefix, from a plain list of its keys and jobs. */
function usageOf(m: DrivenMachine, prefix: string): number {
  let used = 0
  for (let after: Uint8Array | undefined, more = true; more;) {
    const query = encodeRange({ table: TABLE_KEYS, prefix: bytes(prefix), after, limit: 1_000 })
    const page = decodeRangeReply(m.read(query).reply)
    for (const { key, value } of page.entries) used += key.length + value.length + 100
    after = page.entries.at(-1)?.key
    more = page.more
  }
  for (const name of JOBS) if (name.startsWith(prefix)) used += usageOfJob(m, name)
  return used
}

function existingKey(m: DrivenMachine, name: string): string | undefined {
  if (JOBS.includes(name)) return usageOfJob(m, name) > 0 ? name : undefined
  const start = name.replace('*', '')
  const query = encodeRange({
    table: TABLE_KEYS,
    start: bytes(start),
    end: bytes(start === name ? `${name}\0` : `${start}~`),
    limit: 1,
  })
  return text(decodeRangeReply(m.read(query).reply).entries[0]?.key)
}

/** An operation, and the keys that it may put. `session` is the newest session. */
interface Request {
  readonly puts: readonly string[]
  /** The keys that it may delete besides. `NAME*` stands for the first key from NAME up to NAME~. */
  readonly deletes: readonly string[]
  encode(session: number): Uint8Array
}
const request = (puts: readonly string[], encode: Request['encode'], deletes: readonly string[] = []): Request => ({
  puts,
  deletes,
  encode,
})

const key = fc.constantFrom('a', 'a/', 'a/1', 'a/2', 'a/b/1', 'a/b/2', 'a/c', 'ab', 'b/1', 'b/é', 'c')
const prefix = fc.constantFrom('', 'a', 'a/', 'a/1', 'a/b/', 'a/bb', 'b/', 'b/é', 'd')
const value = fc.constantFrom(0, 1, 40, 300, 5_000).map((length) => bytes('7'.repeat(length)))
const writes = fc.array(fc.tuple(key, fc.option(value, { nil: undefined })), { maxLength: 3 })
type Writes = readonly (readonly [key: string, value: Uint8Array | undefined])[]
const putsOf = (all: Writes): string[] => all.flatMap(([name, next]) => (next === undefined ? [] : name))
const deletesOf = (all: Writes): string[] => all.flatMap(([name, next]) => (next === undefined ? name : []))

const stepsOf = (all: Writes): wire.Step[] =>
  all.map(([name, next]) =>
    next === undefined
      ? { kind: wire.STEP_DELETE, key: bytes(name) }
      : { kind: wire.STEP_PUT_LASTING, key: bytes(name), value: next, ttlMs: next.length + 1, session: 0 },
  )
const etcdStepsOf = (all: Writes, lease: bigint): etcd.RequestOp[] =>
  all.map(([name, next]) => {
    const common = { key: bytes(name), prevKv: false }
    if (next === undefined) return { requestDeleteRange: { ...common, rangeEnd: bytes(`${name}~`) } }
    return { requestPut: { ...common, value: next, lease, ignoreValue: false, ignoreLease: false } }
  })

const txnOf = (step: wire.Step) => wire.encodeTxn({ guards: [], comparisons: [], success: [step], failure: [] })
const job = fc.constantFrom(...JOBS)

let keyedWrites = 0
const anyRequest: fc.Arbitrary<Request> = fc.oneof(
  fc.tuple(key, value).map(([k, v]) => request([k], () => encodePut(bytes(k), v))),
  fc.tuple(key, value).map(([k, v]) => request([k], () => encodePut(bytes(k), v, {}, { ttlMs: 500 }))),
  fc.tuple(key, value).map(([k, v]) => request([k], (session) => encodePut(bytes(k), v, {}, { session }))),
  fc
    .tuple(key, value)
    .map(([k, v]) =>
      request([k], () => encodeOnce({ key: bytes(`${++keyedWrites}`), keepMs: 500 }, encodePut(bytes(k), v))),
    ),
  key.map((k) => request([], () => encodeDelete(bytes(k)))),
  key.map((k) => request([k], () => wire.encodeIncrement(bytes(k), 999))),
  key.map((k) => request([k], () => txnOf({ kind: wire.STEP_INCREMENT, key: bytes(k), by: 999, ttlMs: 0 }))),
  key.map((k) => request([], () => wire.encodeExpire(bytes(k), 500))),
  fc
    .tuple(job, value)
    .map(([j, v]) => request([j], () => txnOf({ kind: wire.STEP_ENQUEUE, key: bytes(j), delayMs: 0, value: v }))),
  job.map((j) => request([], () => txnOf({ kind: wire.STEP_CANCEL, key: bytes(j) }))),
  fc.tuple(key, value).map(([k, v]) => request([k], () => encodeCondPut(bytes(k), undefined, v))),
  fc.tuple(key, value).map(([k, v]) => request([], () => encodeCondPut(bytes(k), v, undefined))),
  key.map((k) => request([], () => wire.encodeDeleteRange({ prefix: bytes(k) }, 0))),
  fc.tuple(key, writes, writes).map(([k, success, failure]) =>
    request(
      putsOf([...success, ...failure]),
      () => {
        const comparisons = [{ relation: wire.EXISTS, key: bytes(k) }] as const
        return wire.encodeTxn({ guards: [], comparisons, success: stepsOf(success), failure: stepsOf(failure) })
      },
      deletesOf([...success, ...failure]),
    ),
  ),
  fc.tuple(key, fc.nat(99)).map(([k, n]) => {
    const edit = { key: bytes(k), type: bytes('set'), typeVersion: 1, rule: bytes(''), lca: { version: 0 } }
    return request([k], () => wire.encodeMerge([{ ...edit, incoming: { value: bytes(`["${n}"]`) } }], []))
  }),
  fc.tuple(writes, writes, fc.constantFrom(0n, 1n)).map(([outer, inner, lease]) =>
    request(
      putsOf([...outer, ...inner]),
      () => {
        const requestTxn = { compare: [], success: etcdStepsOf(inner, lease), failure: [] }
        const success = [...etcdStepsOf(outer, lease), ...(inner.length > 0 ? [{ requestTxn }] : [])]
        return etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn: { compare: [], success, failure: [] } })
      },
      deletesOf([...outer, ...inner]).map((name) => `${name}*`),
    ),
  ),
  fc.constantFrom(
    request([], () => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_GRANT, id: 1n, ttlSeconds: 2 })),
    request([], () => etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_REVOKE, id: 1n })),
    request([], (session) => wire.encodeEndSession(session, wire.END_CLOSED)),
    request([], (session) => wire.encodeKeepAlive([session])),
    request([], () => wire.encodeAcquire(bytes('a/1'), bytes('owner'), 500, 0)),
  ),
)
const anyStep = fc.oneof(
  { weight: 12, arbitrary: anyRequest },
  { weight: 3, arbitrary: fc.record({ prefix, limit: fc.constantFrom(0, 1, 104, 400, 6_000, 2 ** 40) }) },
  { weight: 2, arbitrary: fc.constantFrom('time passes' as const, 'snapshot' as const, 'session' as const) },
)

test('usage and refusals agree with the model after any history', async () => {
  const seen = { refused: 0, admittedBesideFull: 0 }
  const property = fc.property(fc.array(anyStep, { minLength: 30, maxLength: 80 }), (steps) => {
    let m = new DrivenMachine([])
    const open = (): number => wire.decodeOpenReply(m.apply(wire.encodeOpenSession(1_500, bytes('s'))))!
    let session = open()
    const limits = new Map<string, number>()
    for (const step of steps) {
      if (step === 'time passes') m.passTo(m.now + 800)
      else if (step === 'snapshot') m = m.reloaded()
      else if (step === 'session') session = open()
      else if ('limit' in step) {
        const isKnown = step.limit > 0 || limits.delete(step.prefix)
        if (step.limit > 0) limits.set(step.prefix, step.limit)
        expect(m.apply(setQuota(step.prefix, step.limit))[0] === quotas.QUOTA_CHANGED).toBe(isKnown)
      } else {
        const operation = step.encode(session)
        const problem = m.machine.validateOperation(operation, 0, operation.length)
        expect(problem ?? 'valid').toMatch(/^valid$|twice|duplicate/)
        if (problem !== undefined) continue
        const full = [...limits].filter(([name, limit]) => usageOf(m, name) >= limit)
        const existing = [...step.puts, ...step.deletes].flatMap((name) => existingKey(m, name) ?? [])
        const entered = full.filter(([name]) => step.puts.some((each) => each.startsWith(name)))
        const replaces = (name: string): boolean => existing.some((each) => each.startsWith(name))
        const closed = entered.filter(([name, limit]) => !replaces(name) || usageOf(m, name) >= 1.1 * limit)
        const before = closed.map(([name]) => usageOf(m, name))
        const isRefused = refusalOf(m, operation) !== undefined
        if (closed.length === 0) expect(isRefused).toBe(false)
        if (closed.some(([name]) => !replaces(name))) expect(isRefused).toBe(true)
        if (isRefused) seen.refused++
        else m.apply(operation)
        // Beyond the tenth, nothing that passes may raise the use.
        closed.forEach(([name], i) => expect(usageOf(m, name)).toBeLessThanOrEqual(before[i]!))
        if (!isRefused && full.length > 0 && step.puts.length > 0) seen.admittedBesideFull++
      }
      const expected = [...limits.keys()].toSorted().map((name) => {
        return { prefix: name, limit: limits.get(name), used: usageOf(m, name), isCounting: false }
      })
      expect(listed(m)).toEqual(expected)
    }
  })
  await fc.assert(property, { numRuns: rounds(60, 5_000) })
  expect(Math.min(seen.refused, seen.admittedBesideFull)).toBeGreaterThan(50)
})

test('a new quota counts existing keys in bounded steps, and misses no write between them', () => {
  const m = new DrivenMachine([], 0)
  const count = 4 * COUNTED_KEYS_PER_STEP
  const keyOf = (i: number): Uint8Array => bytes(`k/${String(i).padStart(6, '0')}`)
  for (let i = 0; i < count; i++) m.apply(encodePut(keyOf(i), bytes('v')))
  const before = wire.workDone()
  m.apply(setQuota('k/', 2 ** 21))
  expect(wire.workDone() - before).toBeLessThan(2 * COUNTED_KEYS_PER_STEP)
  m.apply(setQuota('', 2 ** 40))
  const [loaded, asked] = [m.reloaded(), m.reloaded()]
  let ticks = 0
  for (; m.machine.dueAt === 0; ticks++) {
    // These keys lie on both sides of each step's end, and exactly on it.
    for (let i = 0; i <= count; i += COUNTED_KEYS_PER_STEP / 2)
      for (const each of [m, loaded]) {
        each.apply(ticks % 2 === 0 ? encodePut(keyOf(i), bytes('v'.repeat(ticks))) : encodeDelete(keyOf(i)))
        each.apply(encodePut(bytes(`${text(keyOf(i))}/${ticks}`), bytes('new')))
      }
    for (const each of [m, loaded]) each.tick()
  }
  expect(ticks).toBeGreaterThan(4)
  expect(listed(m).map(({ used }) => used)).toEqual([usageOf(m, ''), usageOf(m, 'k/')])
  expect([listed(loaded), loaded.machine.hash()]).toEqual([listed(m), m.machine.hash()])
  expect(refusalOf(m, encodePut(bytes('k/new'), bytes('v')))).toBeDefined()

  // A backup whose primary logs no more ticks ends its count through queries.
  asked.apply(setQuota('k', 1))
  while (listed(asked).some(({ isCounting }) => isCounting));
  expect(listed(asked)[1]).toMatchObject({ prefix: 'k', used: usageOf(asked, 'k') })
})

test('a full quota lets keys be replaced until a tenth above it, and always lets them shrink', () => {
  const m = new DrivenMachine([])
  const put = (name: string, length: number) => encodePut(bytes(name), bytes('v'.repeat(length)))
  const txn = (success: Writes, failure: Writes = []) =>
    wire.encodeTxn({ guards: [], comparisons: [], success: stepsOf(success), failure: stepsOf(failure) })
  const passes = (...operations: Uint8Array[]) => operations.map((each) => refusalOf(m, each) === undefined)
  const small = bytes('v')
  const move = (from: string): Writes => [
    [from, undefined],
    ['b', small],
  ]
  m.apply(setQuota('', 1_000))
  m.apply(put('a', 998))
  expect(passes(put('b', 1), put('a', 999), txn(move('a')), txn(move('missing')))).toEqual([false, true, true, false])
  m.apply(put('a', 999))
  expect(passes(put('a', 1_000), put('a', 999), put('a', 998), txn(move('a')))).toEqual([false, false, true, true])
  expect(passes(txn([['a', undefined]], [['b', small]]), txn([], [['a', small]]))).toEqual([false, false])
})

test('a refusal names the innermost full prefix and its figures', () => {
  const m = new DrivenMachine([])
  m.apply(encodePut(bytes('logs/1'), bytes('four')))
  for (const name of ['', 'logs/']) m.apply(setQuota(name, 110))
  expect(refusalOf(m, encodePut(bytes('logs/2'), bytes('')))).toMatch(/^the prefix "logs\/" uses 110 bytes.* is 110;/)
  expect(refusalOf(m, encodePut(bytes('shop/1'), bytes('')))).toMatch(/^the group uses 110 bytes/)
})

test('the write that has filled a quota is still recognized by its idempotency key', () => {
  const m = new DrivenMachine([])
  const keyed = (id: string) => encodeOnce({ key: bytes(id), keepMs: 500 }, encodePut(bytes('k'), bytes('v')))
  m.apply(setQuota('', 1))
  const reply = m.apply(keyed('first'), { serial: 1, scopes: ['write'] })
  expect([refusalOf(m, keyed('first')), m.apply(keyed('first'))]).toEqual([undefined, reply])
  expect(refusalOf(m, keyed('second'))).toBeDefined()
})

test('a group has a limited number of quotas, which can still be changed at that limit', () => {
  const m = new DrivenMachine([])
  for (let i = 0; i < quotas.MAX_QUOTAS; i++) m.apply(setQuota(`${i}/`, 1))
  const statuses = [setQuota('more/', 1), setQuota('0/', 2), setQuota('1/', 0), setQuota('more/', 1)].map(
    (operation) => m.apply(operation)[0],
  )
  expect(statuses).toEqual([quotas.QUOTA_TOO_MANY, ...Array(3).fill(quotas.QUOTA_CHANGED)])
})

test('only an administrator changes a quota', () => {
  const m = new DrivenMachine([])
  const b = setQuota('logs/', 1)
  const nothing = { read: false, write: false, lock: false, prefixes: [] }
  const whyNot = (allowed: Allowed) => m.machine.denialOf('operation', b, 0, b.length, allowed)?.why
  expect([whyNot({ ...nothing, read: true, write: true }), whyNot({ ...nothing, admin: true })]).toEqual([
    'scope',
    undefined,
  ])
  expect(m.apply(b, { serial: 1, scopes: ['read', 'write', 'lock'] })[0]).toBe(quotas.QUOTA_DENIED)
  expect(listed(m)).toEqual([])
  expect(m.apply(b, { serial: 2, scopes: ['admin'] })[0]).toBe(quotas.QUOTA_CHANGED)
})

test('a token or a user sees only the quotas that concern its keys', () => {
  const m = new DrivenMachine([])
  for (const name of ['', 'logs/', 'shop/', 'shop/a/', 'shop/b/']) m.apply(setQuota(name, 1))
  const seenBy = (rights: Pick<Allowed, 'prefixes' | 'ranges'>): unknown[] => {
    const out = new Writer()
    const allowed = { read: true, write: false, lock: false, ...rights }
    m.machine.slicing.read(quotas.encodeListQuotas(), 0, 1, out, { nextIndex: 9, elapsedMs: 0 }, { token: 1, allowed })
    return quotas.decodeQuotas(out.view()).map((quota) => text(quota.prefix))
  }
  expect(seenBy({ prefixes: [bytes('shop/')] })).toEqual(['', 'shop/', 'shop/a/', 'shop/b/'])
  expect(seenBy({ prefixes: [bytes('shop/a/1')] })).toEqual(['', 'shop/', 'shop/a/'])
  const read = [{ start: bytes('m'), end: bytes('shop/b/') }]
  expect(seenBy({ prefixes: [], ranges: { read, write: [] } })).toEqual(['', 'shop/', 'shop/a/'])
})

test('a change of one quota takes the same work among 1,000 quotas as among 10', () => {
  const workAmong = (count: number): number => {
    const m = new DrivenMachine([])
    for (let i = 1; i < count; i++) m.apply(setQuota(`tenants/${i}/`, 1_000))
    const before = wire.workDone()
    for (const prefix of ['tenants/0/', 'tenants/']) for (const limit of [1, 2, 0]) m.apply(setQuota(prefix, limit))
    return wire.workDone() - before
  }
  expect(workAmong(999)).toBeLessThanOrEqual(1.5 * workAmong(10))
})

test('the query by which a client waits for a count returns only a quota that is still being counted', () => {
  const m = new DrivenMachine([], 0)
  const counting = () =>
    quotas.decodeQuotas(m.read(quotas.encodeCountingQuota()).reply).map((each) => text(each.prefix))
  for (let i = 0; i <= 2 * COUNTED_KEYS_PER_STEP; i++) m.apply(encodePut(bytes(`large/${i}`), bytes('')))
  m.apply(setQuota('empty/', 1_000))
  m.apply(setQuota('large/', 1_000))
  expect([counting(), counting()]).toEqual([['large/'], []])
})
