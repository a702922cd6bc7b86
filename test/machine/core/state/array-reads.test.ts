// The scanning methods of an array in the state, compared with those of a plain array.
import { describe, expect, test } from 'vitest'
import { Mark, MAX_SMALL_ARRAY, storedArray } from '../../../../packages/machine/src/core/state/stored.ts'
import { Transaction } from '../../../../packages/machine/src/core/state/transaction.ts'

type Row = { n: number } | undefined
type Callback = (row: Row, index: number, rows: Row[]) => unknown

const CALLBACKS: Record<string, Callback> = {
  'never matches': () => 0,
  'always matches': () => 'yes',
  'matches one row': (row) => row?.n === 4,
  'matches a hole': (row) => row === undefined,
  'appends rows': (_, i, rows) => i < 3 && rows.push({ n: -i }) < 0,
  'removes the last row': (_, __, rows) => void rows.pop(),
  'removes the first row': (row, _, rows) => rows.shift() === row,
  'deletes the next row': (_, i, rows) => !Reflect.deleteProperty(rows, i + 1),
  'replaces its row and matches': (_, i, rows) => (rows[i] = { n: -1 }),
  'changes its row': (row) => row !== undefined && row.n++ % 2,
}

function rowsOf(length: number, wrap: (row: { n: number }) => Row): Row[] {
  const rows = Array.from({ length }, (_, n) => wrap({ n }))
  Reflect.deleteProperty(rows, 2)
  return rows
}

function viewOf(length: number): { rows: Row[]; transaction: Transaction } {
  const transaction = new Transaction(Mark.add({ rows: storedArray(rowsOf(length, Mark.add)) }))
  return { rows: (transaction.root.view as { rows: Row[] }).rows, transaction }
}

describe.each(['some', 'every', 'find', 'findIndex', 'forEach', 'filter', 'map'])('%s', (method) => {
  const call = (rows: Row[], ...args: unknown[]): unknown => Reflect.apply(Reflect.get(rows, method), rows, args)

  function observe(rows: Row[], callback: Callback): string {
    const calls: unknown[] = []
    const receiver = {}
    const result = call(
      rows,
      function (this: unknown, row: Row, index: number, array: Row[]) {
        calls.push([row?.n, index, array === rows, row === rows[index], this === receiver])
        return callback(row, index, array)
      },
      receiver,
    )
    return JSON.stringify({ calls, result, isArray: Array.isArray(result), rows, keys: Object.keys(rows) })
  }

  test.each(Object.keys(CALLBACKS))('behaves as on a plain array with a callback that %s', (name) => {
    for (const length of [0, 1, 7, MAX_SMALL_ARRAY + 7]) {
      const plain = rowsOf(length, (row) => row)
      expect(observe(viewOf(length).rows, CALLBACKS[name]!)).toBe(observe(plain, CALLBACKS[name]!))
    }
  })

  test.each(Object.keys(CALLBACKS).slice(0, 4))('does the same in a query with a callback that %s', (name) => {
    const rows = (): Row[] => rowsOf(MAX_SMALL_ARRAY + 7, (row) => row)
    expect(observe(storedArray(rows()) as Row[], CALLBACKS[name]!)).toBe(observe(rows(), CALLBACKS[name]!))
  })

  test('rejects a callback that is not a function', () => {
    expect(() => call(viewOf(0).rows, 5)).toThrow(TypeError)
  })

  test('stops once its command has ended', () => {
    const { rows, transaction } = viewOf(7)
    expect(() => call(rows, () => (transaction.close(), method === 'every'))).toThrow('after its command had returned')
  })
})

test.each<[string, (array: unknown[]) => unknown]>([
  ['reduce', (a) => [a.reduce((all, each, i, array) => `${all}${each}${i}${array === a}`, ''), a.reduce((_, x) => x)]],
  ['indexOf', (a) => [5, -0, NaN, undefined, 'none'].flatMap((x) => [a.indexOf(x), a.indexOf(x, 7)])],
  ['includes', (a) => [5, -0, NaN, undefined, 'none'].flatMap((x) => [a.includes(x), a.includes(x, -1)])],
  ['slice', (a) => [[], [1, 4], [-3], [4, 1], [-1e6, 1e6], [1.5], [undefined, 3]].map((args) => a.slice(...args))],
  ['toSorted', (a) => [a.toSorted(), a.toSorted((x, y) => String(y).length - String(x).length)]],
  ['entries', (a) => [...a.entries()]],
  ['names', (a) => ['', '01', '1', '-1', '1e1', '4294967295'].map((name) => [name in a, a[name as never]])],
])('%s behaves as on a plain array, in a command and in a query', (_, read) => {
  const plain = (): unknown[] => {
    const array: unknown[] = Array.from({ length: MAX_SMALL_ARRAY + 7 }, (__, i) => (i === 4 ? NaN : i % 9))
    Reflect.deleteProperty(array, 2)
    return array
  }
  const stored = storedArray(plain()) as unknown[]
  const { view } = new Transaction(Mark.add({ stored })).root
  expect(read(stored)).toStrictEqual(read(plain()))
  expect(read((view as { stored: unknown[] }).stored)).toStrictEqual(read(plain()))
})
