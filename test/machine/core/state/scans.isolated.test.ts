// A query reads the frozen state directly, also beside byte arrays, and a scan in a command keeps few of its proxies.
import { command, defineMachine, query } from '@coppice/machine'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { Transaction } from '../../../../packages/machine/src/core/state/transaction.ts'
import { decodeReply, encodeQuery } from '../../../../packages/machine/src/core/wire.ts'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { newPair } from '../../support/pair.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const SIZE = 3_000
const list = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i))

/** A machine whose command and query both run `code`. */
function running(initial: () => object, code: (state: Any) => unknown, isDevelopment = false) {
  const commands = { run: command(code), change: command((s: Any) => void (s.changed = true)) }
  const { versions } = defineMachine({ name: 'm', version: 1, initial, commands, queries: { ask: query(code) } })
  return newPair(versions, { isDevelopment })
}

/** Counts the proxies that are created from now on, and the calls of their traps. */
function countProxies(): { created: number; traps: number } {
  const counts = { created: 0, traps: 0 }
  const Native = Proxy
  const counting = (handler: Any): ProxyHandler<object> =>
    new Native(handler, { get: (_, trap) => (counts.traps++, handler[trap]?.bind(handler)) })
  vi.stubGlobal('Proxy', function (target: object, handler: object) {
    counts.created++
    return new Native(target, counting(handler))
  })
  onTestFinished(() => void vi.unstubAllGlobals())
  return counts
}

const row = (n: number) => ({ n, place: { x: 1, y: 1 }, tags: ['a', 'b'] })
const sum = (rows: Iterable<Any>): number => [...rows].reduce((total, { n }) => total + n, 0)

const SCANS: [string, () => object, (state: Any) => number][] = [
  ['a Map', () => ({ rows: new Map(list(SIZE, (n) => [n, row(n)])) }), (s) => sum(s.rows.values())],
  ['an array', () => ({ rows: list(SIZE, row) }), (s) => sum(s.rows)],
  ['an array, by its methods', () => ({ rows: list(SIZE, row) }), (s) => sum(s.rows.map((each: Any) => each))],
  [
    'records that have byte arrays',
    () => ({ rows: new Map(list(SIZE, (n) => [n, { ...row(n), id: new Uint8Array(4) }])) }),
    (s) => sum(s.rows.values()),
  ],
]

describe.each(SCANS)('a scan of %s', (_, initial, scan) => {
  const expected = (SIZE * (SIZE - 1)) / 2

  test.each([false, true])('in a query needs no proxy for any entry (development: %s)', (isDevelopment) => {
    const counts = countProxies()
    const pair = running(() => ({ ...initial(), logo: new Uint8Array(16) }), scan, isDevelopment)
    Object.assign(counts, { created: 0, traps: 0 })
    expect(pair.ask('ask')).toBe(expected)
    expect(counts.created + counts.traps).toBeLessThan(SIZE / 100)
  })

  test('in a command needs one proxy and one trap for each entry', () => {
    const pair = running(initial, scan)
    const counts = countProxies()
    expect(pair.call('run').value).toBe(expected)
    expect(Math.round(counts.created / SIZE)).toBe(1)
    expect(Math.round(counts.traps / SIZE)).toBe(1)
  })
})

test('a command that reads nested values several times runs once, and keeps only its first drafts', () => {
  const keep = vi.spyOn(Transaction.prototype, 'keep')
  onTestFinished(() => keep.mockRestore())
  const scan = vi.fn((s: Any) => {
    let total = 0
    for (const each of s.rows)
      if (each.n > SIZE / 2) total += each.place.x + each.tags.length + s.rate.n + each.place.y + each.tags.length
    s.rate.n = total
    return total
  })
  const pair = running(() => ({ rows: list(SIZE, row), rate: { n: 1 } }), scan)
  keep.mockClear()
  expect(pair.call('run').value).toBe(7 * (SIZE / 2 - 1))
  expect(scan).toHaveBeenCalledTimes(1)
  expect(keep.mock.calls.length).toBeLessThan(10)
})

const bytes = (): Buffer => Buffer.from([1, 2, 3])
const withBytes = () => ({
  object: { 7: 0, name: 'a', bytes: bytes() },
  large: Object.fromEntries(list(100, (i) => [`k${i}`, i === 5 ? bytes() : i])),
  short: [bytes()],
  long: list(600, (i) => (i === 5 ? bytes() : i)),
  map: new Map([[0, bytes()]]),
})

describe.each<[string, (state: Any) => Any]>([
  ['a property', (s) => s.object.bytes],
  ['an inherited property', (s) => Object.create(s.object).bytes],
  ['a spread', (s) => ({ ...s.object }).bytes],
  ['a large object', (s) => s.large.k5],
  ['a descriptor', (s) => Object.getOwnPropertyDescriptor(s.large, 'k5')!.value],
  ['an index', (s) => s.short[0]],
  ['a method of an array', (s) => s.long.find(Buffer.isBuffer)],
  ['a built-in method of an array', (s) => [].concat(s.long)[5]],
  ['get', (s) => s.map.get(0)],
  ['values', (s) => [...s.map.values()][0]],
  ['a copy of a Map', (s) => new Map(s.map).get(0)],
  ['forEach', (s, found?: unknown) => (s.map.forEach((value: unknown) => (found = value)), found)],
])('a byte array that a query gets through %s', (_, find) => {
  test('has its content and class, and is the same at every read', () => {
    const pair = running(withBytes, (s) => [find(s).toString('hex'), find(s) === find(s)])
    expect(pair.ask('ask')).toEqual(['010203', true])
  })

  test('cannot change the state, during the query or after it', () => {
    let leaked: unknown
    const { primary, backup, call } = running(withBytes, (s) => {
      leaked ??= s
      find(s)[0] = 9
    })
    const [request, out] = [encodeQuery('ask', undefined, nodeBytes), new Writer()]
    primary.read(request, 0, request.length, out)
    expect(decodeReply(out.view(), nodeBytes)).toMatchObject({ message: 'query ask may not change the state' })
    find(leaked).fill(0)
    expect(primary.hash()).toBe(backup.hash())
    expect([call('change').kind, call('run').kind]).toEqual(['done', 'done'])
  })
})
