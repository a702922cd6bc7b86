// Everything that is read from the journal, compared with a model in plain JavaScript that keeps every state and every
// change. The journal has tiny blocks, so nearly all of it is on the disk.
import { nodeBytes } from '@coppice/runtime'
import { encodeDelete, encodePut } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import {
  decodePastStatus,
  encodeDeleteRange,
  encodeIndexAgo,
  encodeOpenSession,
  encodePastOfKey,
  encodePastRange,
  encodeTxn,
  QUERY_CHANGED,
  QUERY_GET_AT,
  QUERY_RANGE_AT,
  QUERY_VERSIONS,
  readKey,
  readPage,
  readState,
  STEP_DELETE,
  STEP_PUT,
} from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { rounds } from '../../../../kit/index.mjs'
import fc from '../../../../kit/seeded-fast-check.ts'
import { JournaledMachine } from '../../../support/journaled-machine.ts'
import { bytes, text } from '../../../support/machine-help.ts'

interface Stored {
  readonly value: string
  readonly create: number
  readonly mod: number
  readonly puts: number
}
type State = ReadonlyMap<string, Stored>
/** A put, or a delete if there is no value. */
type Write = readonly [key: string, value: string | undefined]

class Model {
  /** The state after each entry. */
  readonly states: State[] = [new Map()]
  readonly changes: { index: number; key: string; after: Stored | undefined; previous: Stored | undefined }[] = []

  apply(writes: readonly Write[]): void {
    const index = this.states.length
    const before = this.states.at(-1)!
    const state = new Map(before)
    for (const [key, value] of writes) {
      const old = state.get(key)
      if (value === undefined && old === undefined) continue
      const after =
        value === undefined
          ? undefined
          : { value, create: old?.create ?? index, mod: index, puts: (old?.puts ?? 0) + 1 }
      this.changes.push({ index, key, after, previous: after?.create === index || !old ? undefined : before.get(key) })
      if (after === undefined) state.delete(key)
      else state.set(key, after)
    }
    this.states.push(state)
  }

  sorted(at: number): [string, Stored][] {
    return [...this.states[at]!].toSorted(([a], [b]) => (a < b ? -1 : 1))
  }
}

const KEYS = ['a', 'a/', 'a/1', 'a/2', 'a/3', 'b', 'b\0', 'c', 'm', 'z']
const key = fc.constantFrom(...KEYS)
const value = fc
  .tuple(fc.nat(999), fc.constantFrom(0, 0, 30, 90, 700))
  .map(([n, length]) => String(n).padEnd(length, '.'))
const write = fc.tuple(key, fc.option(value, { freq: 3, nil: undefined }))
const step = fc.oneof(
  { weight: 20, arbitrary: write.map((each): Write[] => [each]) },
  { weight: 5, arbitrary: fc.array(write, { minLength: 2, maxLength: 12 }) },
  {
    weight: 6,
    arbitrary: fc.constantFrom('deletePrefix', 'session', 'snapshot', 'snapshot', 'crash', 'crash', 'convert'),
  },
)

function run(
  steps: readonly (readonly Write[] | string)[],
  historyBytes: number,
  hasValueFiles = false,
): [JournaledMachine, Model] {
  const [m, model] = [new JournaledMachine(2_000, historyBytes, hasValueFiles), new Model()]
  const apply = (operation: Uint8Array, writes: readonly Write[]): void => {
    m.apply(operation)
    model.apply(writes)
  }
  apply(etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_ENABLE }), [])
  for (const each of steps) {
    if (each === 'snapshot' || each === 'crash' || each === 'convert') m[each]()
    else if (each === 'session') apply(encodeOpenSession(1_000_000, bytes('other')), [])
    else if (typeof each === 'string') {
      const keys = KEYS.filter((name) => name.startsWith('a/'))
      apply(
        encodeDeleteRange({ prefix: bytes('a/') }, 0),
        keys.map((name) => [name, undefined]),
      )
    } else apply(operationOf(each), each)
  }
  return [m, model]
}

function operationOf(writes: readonly Write[]): Uint8Array {
  const [[name, first]] = writes as [Write]
  if (writes.length === 1) return first === undefined ? encodeDelete(bytes(name)) : encodePut(bytes(name), bytes(first))
  // Only an etcd transaction may write a key twice.
  if (new Set(writes.map(([each]) => each)).size < writes.length) {
    const flags = { prevKv: false, lease: 0n, ignoreValue: false, ignoreLease: false, rangeEnd: bytes('') }
    const steps = writes.map(([each, next]) =>
      next === undefined
        ? { requestDeleteRange: { ...flags, key: bytes(each) } }
        : { requestPut: { ...flags, key: bytes(each), value: bytes(next) } },
    )
    return etcd.encodeEtcdRequest({
      kind: etcd.OP_ETCD_TXN,
      floor: 0,
      txn: { compare: [], success: steps, failure: [] },
    })
  }
  const success = writes.map(([each, next]) =>
    next === undefined
      ? { kind: STEP_DELETE, key: bytes(each) }
      : { kind: STEP_PUT, key: bytes(each), value: bytes(next) },
  )
  return encodeTxn({ guards: [], comparisons: [], success: success as never, failure: [] })
}

const ask = (m: JournaledMachine, query: Uint8Array) =>
  decodePastStatus(m.read(query, (reply) => decodePastStatus(reply).kind === 'looking'))

function answer(m: JournaledMachine, query: Uint8Array) {
  const status = ask(m, query)
  if (status.kind !== 'ok') throw new Error(`the reply is ${status.kind}`)
  return status.r
}

function askEtcd(m: JournaledMachine, request: etcd.EtcdRequest): etcd.EtcdReply {
  const isUnfinished = (reply: Uint8Array) => etcd.decodeEtcdReply(reply).status === etcd.EtcdStatus.INDEXING
  const reply = etcd.decodeEtcdReply(m.read(etcd.encodeEtcdRequest(request), isUnfinished))
  expect(reply.status).toBe(etcd.EtcdStatus.OK)
  return reply
}

/** Reads all pages. An entry is a key and its states. */
function pages(m: JournaledMachine, kind: 7 | 8, at: number, limit: number, reverse: boolean, span = {}): string[] {
  const entries: string[] = []
  const state = (r: Parameters<typeof readState>[0]) => {
    const found = readState(r)
    return found && `${found.version} ${text(found.value)}`
  }
  for (let rest = span; ;) {
    const r = answer(m, encodePastRange(kind, { ...rest, at, limit, reverse }))
    const page = readPage(r, () => `${text(readKey(r))} ${state(r)}${kind === QUERY_CHANGED ? ` ${state(r)}` : ''}`)
    entries.push(...page.entries)
    if (page.next === undefined) return entries
    rest = reverse ? { ...rest, end: page.next } : { ...rest, after: page.next }
  }
}

const native = (stored: Stored | undefined) => stored && `${stored.mod} ${stored.value}`
const asEtcd = (name: string, stored: Stored | undefined) =>
  stored && `${name} ${stored.create} ${stored.mod} ${stored.puts} ${stored.value}`
const shown = (kv: etcd.KeyValue | undefined) =>
  kv && `${text(kv.key)} ${kv.createRevision} ${kv.modRevision} ${kv.version} ${text(kv.value)}`
const ALL = etcd.plainRange(bytes('\0'), bytes('\0'))

function expectNativeReads(m: JournaledMachine, model: Model, at: number, limit: number): void {
  const [then, now] = [model.states[at]!, model.states.at(-1)!]
  const all = model.sorted(at).map(([name, stored]) => `${name} ${native(stored)}`)
  expect(pages(m, QUERY_RANGE_AT, at, limit, false)).toEqual(all)
  expect(pages(m, QUERY_RANGE_AT, at, limit, true)).toEqual(all.toReversed())
  const some = all.filter((entry) => entry.startsWith('a/'))
  expect(pages(m, QUERY_RANGE_AT, at, limit, false, { prefix: bytes('a/') })).toEqual(some)
  const changed = KEYS.filter((name) => then.get(name)?.value !== now.get(name)?.value)
  expect(pages(m, QUERY_CHANGED, at, limit, false)).toEqual(
    changed.map((name) => `${name} ${native(then.get(name))} ${native(now.get(name))}`),
  )
  const found = KEYS.map((name) => readState(answer(m, encodePastOfKey(QUERY_GET_AT, bytes(name), at))))
  expect(found.map((each) => each && `${each.version} ${text(each.value)}`)).toEqual(
    KEYS.map((name) => native(then.get(name))),
  )
}

function expectEtcdPages(m: JournaledMachine, model: Model, at: number, limit: number): void {
  let left = model.sorted(at).map(([name, stored]) => asEtcd(name, stored))
  for (let start: Uint8Array | undefined = ALL.key; start !== undefined;) {
    const page = (more: Partial<etcd.RangeRequest>) => {
      const range = { ...ALL, key: start!, revision: at, limit, ...more }
      return etcd.readStepResult(askEtcd(m, { kind: etcd.QUERY_ETCD_PAGE, range }).body, etcd.RESULT_RANGE)
    }
    expect(page({ countOnly: true }).count).toBe(left.length)
    const { kvs, more } = page({})
    expect(kvs.map(shown)).toEqual(left.slice(0, kvs.length))
    left = left.slice(kvs.length)
    start = more ? bytes(`${text(kvs.at(-1)!.key)}\0`) : undefined
  }
  expect(left).toEqual([])
}

function eventsFrom(m: JournaledMachine, first: number): string[] {
  const all: string[] = []
  for (let from = first, skip = 0; ;) {
    const events = { ...ALL, from, skip, to: 0, prevKv: true, noPut: false, noDelete: false }
    const { revision, body } = askEtcd(m, { kind: etcd.QUERY_ETCD_EVENTS, events })
    const page = etcd.readEventsPage(body)
    for (const { type, kv, prevKv } of page.events)
      all.push(`${kv.modRevision} ${type === 0 ? shown(kv) : `delete ${text(kv.key)}`} was ${shown(prevKv)}`)
    ;({ next: from, skip } = page)
    if (from > revision) return all
  }
}

function versionsOf(m: JournaledMachine, name: string): string[] {
  const r = answer(m, encodePastOfKey(QUERY_VERSIONS, bytes(name), 0))
  return readPage(r, () => `${r.u53()} ${r.u53()} ${text(readState(r)?.value)}`).entries.slice()
}

test.each([
  ['keeps everything', 100_000, false],
  ['drops its oldest blocks', 2_000, false],
  ['has value files and keeps everything', 100_000, true],
  ['has value files and drops its oldest blocks', 2_000, true],
])(
  'a journal that %s agrees with the model through snapshots, crashes and conversions',
  async (_, historyBytes, hasValueFiles) => {
    let reads = 0
    const check = (steps: (readonly Write[] | string)[], limit: number): void => {
      const [m, model] = run(steps, historyBytes, hasValueFiles)
      const oldest = m.journal.undoFloor - 1
      if (historyBytes === 100_000) expect(oldest).toBe(0)
      else if (oldest > 0)
        expect(ask(m, encodePastOfKey(QUERY_GET_AT, bytes('a'), oldest - 1))).toEqual({ kind: 'gone', index: oldest })
      const lastChange = model.changes.at(-1)?.index ?? 0
      for (let at = oldest; at < model.states.length; at += 1 + (at % 3)) {
        expectNativeReads(m, model, at, limit)
        if (at > 0 && at <= lastChange) expectEtcdPages(m, model, at, limit)
      }
      const known = model.changes.filter(({ index }) => index > oldest)
      for (const from of [oldest + 1, Math.max(oldest + 1, lastChange - 3)]) {
        const expected = known.filter(({ index }) => index >= from)
        expect(eventsFrom(m, from)).toEqual(
          expected.map(
            ({ index, key, after, previous }) =>
              `${index} ${asEtcd(key, after) ?? `delete ${key}`} was ${asEtcd(key, previous)}`,
          ),
        )
      }
      for (const name of KEYS) {
        const versions = known
          .filter((each) => each.key === name)
          .map(({ index, after }) => `${index} ${10 * index} ${after?.value}`)
        const first = model.states[oldest]!.get(name)
        expect(versionsOf(m, name)).toEqual([
          ...versions.toReversed(),
          ...(first ? [`${first.mod} 0 ${first.value}`] : []),
        ])
      }
      for (const { index } of known) expect(answer(m, encodeIndexAgo(10 * (m.log.length - index))).u53()).toBe(index)
      expect(m.changes().map(({ index, topic, payload }) => `${index} ${text(topic)} ${text(payload)}`)).toEqual(
        model.changes
          .filter(({ index }) => index >= m.journal.floor)
          .map((each) => `${each.index} ${each.key} ${each.after?.value ?? ''}`),
      )
      expect(m.problems).toEqual([])
      reads += m.reads
    }
    const steps = fc.array(step, { minLength: 30, maxLength: 70 })
    await fc.assert(fc.property(steps, fc.integer({ min: 1, max: 6 }), check), {
      numRuns: rounds(12, 1_000),
      endOnFailure: true,
    })
    expect(reads).toBeGreaterThan(100)
  },
)

/** A store whose keys `k0` to `k9` have been overwritten many times. */
function overwritten(puts: number, historyBytes: number, keys = 10): JournaledMachine {
  const m = new JournaledMachine(400_000, historyBytes)
  for (let i = 1; i <= puts; i++) m.apply(encodePut(bytes(`k${i % keys}`), bytes(String(i).padEnd(1_000))))
  return m
}

const valueAt = (m: JournaledMachine, name: string, at: number) =>
  Number(text(readState(answer(m, encodePastOfKey(QUERY_GET_AT, bytes(name), at)))?.value))

test('only the newest blocks stay in memory, also while the whole journal is read', () => {
  const m = overwritten(4_000, 10_000_000)
  expect(versionsOf(m, 'k1')).toHaveLength(400)
  expect(m.journal.blocks.length).toBeGreaterThan(30)
  expect(m.journal.blocks.filter((block) => block.bytes !== undefined).length).toBeLessThanOrEqual(4)
})

test('a search for a key among busy neighbours skips the blocks that lack it, after a restart from the second on', () => {
  const m = overwritten(4_000, 10_000_000)
  m.apply(encodePut(bytes('k1/new'), bytes('1')))
  const readsFor = (name: string): number => {
    const before = m.reads
    expect(valueAt(m, name, 1)).toBeNaN()
    return m.reads - before
  }
  expect(readsFor('k1/new')).toBeLessThan(3)
  m.snapshot()
  m.crash()
  expect(readsFor('elsewhere')).toBe(0)
  expect(readsFor('k1/new')).toBeGreaterThan(25)
  expect(readsFor('k1/other')).toBeLessThan(3)
})

test('the versions of a key come in pages without a gap', () => {
  const m = overwritten(3_000, 100_000_000, 1)
  const indexes: number[] = []
  let count = 0
  for (let more = true; more; count++) {
    const r = answer(m, encodePastOfKey(QUERY_VERSIONS, bytes('k0'), indexes.at(-1) ?? 0))
    const page = readPage(r, () => [r.u53(), r.u53(), Number(text(readState(r)?.value))] as const)
    for (const [index, , written] of page.entries) indexes.push(written === index ? index : NaN)
    more = page.next !== undefined
  }
  expect(count).toBeGreaterThan(2)
  expect(indexes).toEqual(Array.from({ length: 3_000 }, (_, i) => 3_000 - i))
})

test('30 concurrent readers of different indexes all finish', () => {
  const m = overwritten(300, 10_000_000)
  const waiting = new Map(
    Array.from({ length: 30 }, (_, i) => [10 + i, encodePastRange(QUERY_RANGE_AT, { at: 10 + i, limit: 100 })]),
  )
  for (let turn = 0; turn < 100 && waiting.size > 0; turn++) {
    for (const [at, query] of waiting) {
      const status = decodePastStatus(m.readOnce(query))
      if (status.kind !== 'ok') continue
      const { r } = status
      const versions = readPage(r, () => (readKey(r), readState(r)!.version)).entries
      expect(versions.toSorted((a, b) => b - a)).toEqual(Array.from({ length: 10 }, (_, i) => at - i))
      waiting.delete(at)
    }
  }
  expect(waiting.size).toBe(0)
})

test('a damaged block ends the history, and never yields a wrong value', () => {
  const m = overwritten(1_000, 10_000_000)
  const [extents] = m.disk.extentsById.values()
  extents![2]!.bytes[100]! ^= 1
  const { at, lastIndex } = m.journal.blocks[2]!
  // This list finds its keys in an earlier block.
  expect(pages(m, QUERY_RANGE_AT, 5, 100, false)).toEqual(
    [1, 2, 3, 4, 5].map((i) => `k${i} ${i} ${String(i).padEnd(1_000)}`),
  )
  const needsBlock = encodePastRange(QUERY_RANGE_AT, { at: lastIndex - 1, limit: 100 })
  expect(ask(m, needsBlock)).toEqual({ kind: 'gone', index: lastIndex })
  expect(m.problems).toEqual([`the journal is damaged at byte ${at}`])
  expect(valueAt(m, `k${lastIndex % 10}`, lastIndex)).toBe(lastIndex)
})

test('a restart without the journal files keeps the state, and the history since the snapshot', () => {
  const m = overwritten(1_000, 10_000_000)
  m.snapshot()
  m.apply(encodePut(bytes('k0'), bytes('0')))
  const hash = m.machine.hash()
  m.disk.extentsById.clear()
  m.crash()
  expect(m.machine.hash()).toBe(hash)
  expect(ask(m, encodePastOfKey(QUERY_GET_AT, bytes('k0'), 500)).kind).toBe('gone')
  expect(valueAt(m, 'k0', 1_000)).toBe(1_000)
  expect(m.problems).toEqual([])
})

test('a restarted journal equals one that has never stopped', () => {
  const [steady, restarted] = [overwritten(700, 200_000), overwritten(700, 200_000)]
  restarted.snapshot()
  for (let i = 0; i < 600; i++) {
    for (const m of [steady, restarted]) m.apply(encodePut(bytes(`k${i % 7}`), new Uint8Array((i * 37) % 900)))
    if (i % 100 === 50) restarted.crash()
  }
  expect(restarted.journal.floor).toBeGreaterThan(200)
  expect(restarted.journal.hash(nodeBytes)).toBe(steady.journal.hash(nodeBytes))
})
