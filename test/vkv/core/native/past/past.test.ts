// The store as it was: every entry of a busy life is read back as a plain copy of it says.
import fc from '../../../../kit/seeded-fast-check.ts'
import { expect, test, vi } from 'vitest'
import { encodeDelete, encodePut, textKv } from '@coppice/vkv/core'
import {
  boundsOf,
  decodePastStatus,
  decodeTxnReply,
  encodeDeleteRange,
  encodeIncrement,
  encodeIndexAgo,
  encodeMerge,
  encodeOpenSession,
  encodePastOfKey,
  encodePastRange,
  encodeTxn,
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
  RANGE_UNCHANGED,
  readKey,
  readPage,
  readState,
  STEP_DELETE,
  STEP_PUT,
  type PastState,
} from '@coppice/vkv/internal'
import { bytes, DrivenMachine, text } from '../../../support/machine-help.ts'
import { World } from '../../../support/memory-clerk.ts'

type Entries = readonly (readonly [key: string, version: number, value: string])[]

/** What is there now, by a walk over the table itself. */
function entriesOf({ machine: { keys } }: DrivenMachine): Entries {
  const entries: [string, number, string][] = []
  keys.scan(bytes(''), 0, 0, false, (handle) => {
    entries.push([text(keys.keyOf(handle))!, keys.versionOf(handle), text(keys.valueOf(handle))!])
    return true
  })
  return entries
}

function ask(driven: DrivenMachine, query: Uint8Array) {
  for (;;) {
    const status = decodePastStatus(driven.read(query).reply)
    if (status.kind !== 'looking') return status
  }
}

function answer(driven: DrivenMachine, query: Uint8Array) {
  const status = ask(driven, query)
  if (status.kind !== 'ok') throw new Error(`${status.kind} ${status.index}`)
  return status.r
}

function rangeAt(driven: DrivenMachine, at: number, span: object, limit: number, reverse = false): Entries {
  const entries: [string, number, string][] = []
  for (let rest = span; ;) {
    const r = answer(driven, encodePastRange(QUERY_RANGE_AT, { ...rest, at, limit, reverse }))
    const page = readPage(r, () => ({ key: readKey(r), ...readState(r)! }))
    for (const { key, version, value } of page.entries) entries.push([text(key)!, version, text(value)!])
    if (page.next === undefined) return entries
    rest = reverse ? { ...rest, end: page.next } : { ...rest, after: page.next }
  }
}

const name = fc.constantFrom('a', 'a/', 'a/1', 'a/2', 'b', 'b\0', 'm', 'z')
const value = fc.string({ maxLength: 5 })
const entry = fc.oneof(
  { weight: 6, arbitrary: fc.record({ do: fc.constant('put' as const), name, value }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('delete' as const), name }) },
  {
    weight: 2,
    arbitrary: fc.record({ do: fc.constant('lasting' as const), name, ttlMs: fc.integer({ min: 1, max: 40 }) }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('keep' as const), name }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('increment' as const), name, by: fc.integer() }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('bound' as const), name }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('merge' as const), to: fc.nat(9) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('txn' as const), names: fc.subarray(['a', 'a/1', 'b', 'z']) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('deleteRange' as const), name }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('pass' as const), ms: fc.nat(30) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('reload' as const) }) },
)

/** Lives through the entries; what was there after each. */
function live(entries: readonly (typeof entry extends fc.Arbitrary<infer E> ? E : never)[]) {
  let driven = new DrivenMachine([])
  const was: Entries[] = [[]]
  const times: number[] = [0]
  const note = () => {
    for (let i = was.length; i <= driven.index; i++) {
      was[i] = entriesOf(driven)
      times[i] = driven.now
    }
  }
  for (const each of entries) {
    if (each.do === 'pass') {
      const end = driven.now + each.ms
      // One entry after the other: each tick is looked at.
      while (driven.machine.dueAt <= end) {
        driven.passTo(driven.machine.dueAt)
        note()
      }
      driven.passTo(end)
    } else if (each.do === 'reload') driven = driven.reloaded()
    else if (each.do === 'put') driven.apply(encodePut(bytes(each.name), bytes(each.value)))
    else if (each.do === 'delete') driven.apply(encodeDelete(bytes(each.name)))
    else if (each.do === 'lasting') driven.apply(encodePut(bytes(each.name), bytes('lasts'), {}, { ttlMs: each.ttlMs }))
    else if (each.do === 'keep') driven.apply(encodePut(bytes(each.name), bytes('7'), {}, { keep: true }))
    else if (each.do === 'increment') driven.apply(encodeIncrement(bytes(each.name), each.by, 9))
    else if (each.do === 'deleteRange') driven.apply(encodeDeleteRange({ prefix: bytes(each.name) }, 0))
    else if (each.do === 'bound') {
      driven.apply(encodeOpenSession(10, bytes('me')))
      note()
      driven.apply(encodePut(bytes(each.name), bytes('bound'), {}, { session: driven.index }))
    } else if (each.do === 'merge') {
      const merged = { key: bytes('m'), type: bytes('counter'), typeVersion: 1, rule: bytes('') }
      driven.apply(encodeMerge([{ ...merged, lca: { version: 0 }, incoming: { value: bytes(String(each.to)) } }]))
    } else {
      const steps = each.names.map((key, i) =>
        i % 2 === 0
          ? { kind: STEP_PUT, key: bytes(key), value: bytes('txn') }
          : ({ kind: STEP_DELETE, key: bytes(key) } as const),
      )
      driven.apply(encodeTxn({ guards: [], comparisons: [], success: steps as never, failure: [] }))
    }
    note()
  }
  return { driven, was, times }
}

test('a range at any past index returns the keys of that time', async () => {
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 10, maxLength: 60 }), fc.integer({ min: 1, max: 5 }), (entries, limit) => {
      const { driven, was } = live(entries)
      was.forEach((then, at) => {
        expect(rangeAt(driven, at, {}, limit)).toEqual(then)
        expect(rangeAt(driven, at, {}, limit, true)).toEqual(then.toReversed())
        const some = then.filter(([key]) => key.startsWith('a/'))
        expect(rangeAt(driven, at, { prefix: bytes('a/') }, limit)).toEqual(some)
        for (const key of ['a', 'b', 'm']) {
          const state = readState(answer(driven, encodePastOfKey(QUERY_GET_AT, bytes(key), at)))
          const found = then.find(([each]) => each === key)
          expect(state && [key, state.version, text(state.value)]).toEqual(found)
        }
      })
    }),
    { numRuns: 15 },
  )
})

test('the changes since any entry are the difference between the states', async () => {
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 10, maxLength: 60 }), fc.integer({ min: 1, max: 5 }), (entries, limit) => {
      const { driven, was } = live(entries)
      const now = new Map(was.at(-1)!.map(([key, , value]) => [key, value]))
      was.forEach((then, at) => {
        const before = new Map(then.map(([key, , value]) => [key, value]))
        const found = new Map<string, [string | undefined, string | undefined]>()
        for (let rest = {}; ;) {
          const r = answer(driven, encodePastRange(QUERY_CHANGED, { ...rest, at, limit }))
          const page = readPage(r, () => [readKey(r), readState(r), readState(r)] as const)
          for (const [key, one, other] of page.entries) found.set(text(key)!, [valueOf(one), valueOf(other)])
          if (page.next === undefined) break
          rest = { after: page.next }
        }
        for (const key of new Set([...before.keys(), ...now.keys(), ...found.keys()])) {
          const [one, other] = found.get(key) ?? [before.get(key), before.get(key)]
          expect([key, one, other]).toEqual([key, before.get(key), now.get(key)])
        }
      })
    }),
    { numRuns: 15 },
  )
})

test('a range counts as unchanged only if all its keys and versions are the same', async () => {
  await fc.assert(
    fc.property(fc.array(entry, { minLength: 5, maxLength: 40 }), fc.constantFrom('', 'a', 'a/'), (entries, prefix) => {
      const { driven, was } = live(entries)
      const inside = (all: Entries) => all.filter(([key]) => key.startsWith(prefix))
      const now = JSON.stringify(inside(was.at(-1)!))
      const { start, behindStart, end } = boundsOf({ prefix: bytes(prefix) })
      was.forEach((then, since) => {
        const range = { key: start, relation: RANGE_UNCHANGED, behindStart, end, since } as const
        const comparisons = [{ ...range, keys: inside(then).length }]
        const reply = decodeTxnReply(driven.apply(encodeTxn({ guards: [], comparisons, success: [], failure: [] })))
        expect(reply.kind).toBe(JSON.stringify(inside(then)) === now ? 'success' : 'failure')
      })
    }),
    { numRuns: 60 },
  )
})

test('entries and ranges of the past report the expiry of a key', async () => {
  const world = new World(1)
  const kv = textKv(world.client(), world.ports)
  const stays = { key: 'b', value: '2', version: 1 }
  await world.run(kv.put('b', '2'))
  const { version: at } = await world.run(kv.put('a', '1', { ttl: 10_000 }))
  await world.run(kv.put('a', 'stays'))
  const entries = async () => {
    const range = []
    for await (const entry of kv.range({ at })) range.push(entry)
    return [await kv.getEntry('a', { at }), range[0], await kv.getEntry('b', { at }), range[1]]
  }
  await world.pass(4_000)
  const ended = { key: 'a', value: '1', version: at, ttlMs: 0 }
  const left = { ...ended, ttlMs: expect.toSatisfy((ms: number) => ms > 5_000 && ms <= 6_001) as number }
  expect(await world.run(entries())).toEqual([left, left, stays, stays])
  await world.pass(7_000)
  expect(await world.run(entries())).toEqual([ended, ended, stays, stays])
})

const valueOf = (state: PastState | undefined) => text(state?.value)

test('the versions of a key come newest first, with their times', () => {
  const driven = new DrivenMachine([])
  driven.apply(encodePut(bytes('a'), bytes('1')))
  driven.passTo(1_000)
  driven.apply(encodePut(bytes('a'), bytes('2'), {}, { ttlMs: 50 }))
  driven.apply(encodePut(bytes('b'), bytes('x')))
  driven.passTo(5_000)
  driven.apply(encodePut(bytes('a'), bytes('3')))
  const r = answer(driven, encodePastOfKey(QUERY_VERSIONS, bytes('a'), 0))
  const { now, entries } = readPage(r, () => [r.u53(), r.u53(), valueOf(readState(r))])
  expect(now).toBe(5_000)
  expect(entries).toEqual([
    [5, 5_000, '3'],
    [4, 1_051, undefined],
    [2, 1_000, '2'],
    [1, 0, '1'],
  ])
})

test('the history of a key with 1,000 versions takes few requests', async () => {
  const world = new World(1, [])
  const clerk = world.client()
  for (let i = 0; i < 1_000; i++) world.driven.apply(encodePut(bytes('a'), bytes(String(i))))
  const reads = [vi.spyOn(clerk, 'read'), vi.spyOn(clerk, 'readAnswer')]
  const values: unknown[] = []
  const readAll = async (): Promise<void> => {
    for await (const { value } of textKv(clerk, world.ports).history('a')) values.push(value)
  }
  await world.run(readAll())
  expect(values).toEqual(Array.from({ length: 1_000 }, (_, i) => String(999 - i)))
  expect(reads.flatMap(({ mock }) => mock.calls as unknown[]).length).toBeLessThanOrEqual(5)
})

test('indexAgo returns the newest entry of that time', () => {
  const driven = new DrivenMachine([])
  for (let i = 1; i <= 20; i++) {
    driven.passTo(i * 1_000)
    driven.apply(encodePut(bytes(`k${i % 3}`), bytes('v')))
  }
  for (let i = 0; i <= 20; i++) expect(answer(driven, encodeIndexAgo(20_000 - i * 1_000)).u53()).toBe(i)
  expect(answer(driven, encodeIndexAgo(20_000 - 7_500)).u53()).toBe(7)
})

test('a history that is bounded by size reports how far back it reaches', () => {
  const driven = new DrivenMachine([], 20_000)
  for (let i = 0; i < 2_000; i++) driven.apply(encodePut(bytes(`k${i % 7}`), bytes(`value ${i}`)))
  const query = (at: number) => encodePastOfKey(QUERY_GET_AT, bytes('k0'), at)
  const gone = ask(driven, query(10))
  expect(gone).toMatchObject({ kind: 'gone' })
  const oldest = gone.kind === 'gone' ? gone.index : 0
  expect(oldest).toBeGreaterThan(1_000)
  expect(ask(driven, query(oldest - 1))).toEqual(gone)
  // Of the entries up to then the newest one that wrote k0.
  const version = oldest - ((oldest - 1) % 7)
  expect(readState(answer(driven, query(oldest)))?.version).toBe(version)
  expect(ask(driven, query(2_001))).toEqual({ kind: 'ahead', index: 2_000 })
})

test('without a history only the present can be read', () => {
  const driven = new DrivenMachine([], 0)
  driven.apply(encodePut(bytes('a'), bytes('1')))
  driven.apply(encodePut(bytes('a'), bytes('2')))
  expect(ask(driven, encodePastOfKey(QUERY_GET_AT, bytes('a'), 1))).toEqual({ kind: 'gone', index: 2 })
  expect(valueOf(readState(answer(driven, encodePastOfKey(QUERY_GET_AT, bytes('a'), 2))))).toBe('2')
})

test('a reload without a history frees its memory', () => {
  const driven = new DrivenMachine([])
  for (let i = 1; i <= 1_000; i++) driven.apply(encodePut(bytes(`k${i % 7}`), bytes(`value ${i}`)))
  const query = encodePastOfKey(QUERY_GET_AT, bytes('k0'), 0)
  expect(ask(driven.reloaded(), query).kind).toBe('ok')
  const other = driven.reloaded(undefined, 0)
  expect(ask(other, query)).toEqual({ kind: 'gone', index: 1_000 })
  // A change takes about 50 bytes.
  expect(driven.machine.size.bytes - other.machine.size.bytes).toBeGreaterThan(40_000)
})
