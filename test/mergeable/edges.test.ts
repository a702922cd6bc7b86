// What cannot be stored or merged is refused by name; keys and texts are whatever users type.
import {
  counter,
  edit,
  latest,
  list,
  map,
  MergeError,
  parseType,
  record,
  set,
  storedText,
  text,
  textOf,
} from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { stamps } from './support/random-edits.ts'

const codeOf = (work: () => unknown) => {
  try {
    work()
  } catch (error) {
    if (error instanceof MergeError) return error.code
    throw error
  }
  return undefined
}

test.each([
  '',
  'nothing',
  'map',
  'map<',
  'map<counter',
  'map<counter,set>',
  'pair<set>',
  'record{a:set,a:set}',
  'set set',
  `${'map<'.repeat(99)}set${'>'.repeat(99)}`,
])('parseType refuses %j', (name) => expect(codeOf(() => parseType(name))).toBe('INVALID_TYPE'))

test.each([
  ['set', [Number.NaN]],
  ['set', [Number.POSITIVE_INFINITY]],
  ['set', [2 ** 60]],
  ['set', ['\ud800']],
  ['set', 'a'],
  ['counter', 1.5],
  ['counter', '1'],
  ['pncounter', { inc: 1 }],
  ['orset', ['a']],
  ['lww', { value: 1 }],
  ['lww', ['x', 3]],
  ['lww', ['x', 3, 'me', 1]],
  ['lww', ['x', 3, 'me', 1, 2]],
  ['graph', { vertices: [], edges: [[1, 2]] }],
  ['heap', { l: { l: null, x: 1, r: null }, x: 2, r: null }],
  ['option<set>', { other: 1 }],
  ['record{a:set}', { b: [] }],
  ['text', 7],
])('the type %s refuses the JSON %j', (type, json) => {
  expect(codeOf(() => parseType(type).fromJson(json))).toBe('INVALID_VALUE')
})

test('a value is stored without the names of its parts, and both forms are read', () => {
  const type = parseType('map<record{title:lww,done:lww}>')
  const value = type.fromJson({ a: { title: { value: 'x', ts: 3, by: 'me' }, done: null } })
  expect(storedText(type, value)).toBe('{"a":{"done":null,"title":["x",3,"me"]}}')
  expect(type.fromJson(JSON.parse(storedText(type, value)))).toEqual(value)
})

test('a number has one stored form', () => {
  const type = parseType('set')
  const value = edit(set(), type.empty as never, stamps(), (draft) => {
    for (const n of [-0, 0, 1n, 1, 2n ** 70n, 2n ** 70n]) draft.add(n)
  })
  expect(value).toEqual([0, 1, 2n ** 70n])
  expect(type.toJson(type.fromJson(type.toJson(value)))).toEqual([0, 1, { $bigint: '1180591620717411303424' }])
})

test('strings are ordered by their bytes', () => {
  const texts = ['\u{1f30a}', '\uffee', 'z', 'é', '']
  const sorted = parseType('set').fromJson(texts) as string[]
  expect(sorted).toEqual([...texts].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))))
})

test('names of built-in object properties are ordinary keys', () => {
  const type = parseType('map<counter>')
  const json = JSON.parse('{"__proto__":1,"constructor":2}')
  const merged = type.merge(type.empty, type.fromJson(json), type.fromJson(json))
  expect(textOf(type.toJson(merged))).toBe('{"__proto__":2,"constructor":4}')
})

test('a map treats a number as its string', () => {
  const type = map(counter())
  const value = edit(type, type.fromJson({ 7: 1 }), stamps(), (draft) => draft.at(7 as never).add(1))
  expect(storedText(type, value)).toBe('{"7":2}')
})

test('objects whose keys look like internal ones read back unchanged', () => {
  const type = latest()
  const written = { $bigint: '5', $$: 1 }
  const value = edit(type, null, stamps(), (draft) => draft.set(written))
  expect(type.view(type.fromJson(JSON.parse(JSON.stringify(type.toJson(value)))))).toEqual(written)
})

test('a text merges changes at two places, and reports both sides of a change of the same words', () => {
  const type = record({ notes: text() })
  const base = type.fromJson({ notes: 'Bring a tent.\nAnd a map.\n' })
  const write = (notes: string) => type.fromJson({ notes })
  const merged = type.merge(
    base,
    write('Bring a big tent.\nAnd a map.\n'),
    write('Bring a tent!\nAnd a map.\nAnd __proto__.\n'),
  )
  expect(type.view(merged)).toEqual({ notes: 'Bring a big tent!\nAnd a map.\nAnd __proto__.\n' })
  const clash = () => type.merge(base, write('Bring a boat.\nAnd a map.\n'), write('Bring a kite.\nAnd a map.\n'))
  expect(clash).toThrow('notes: both sides have changed the same words')
  try {
    clash()
  } catch (error) {
    expect((error as MergeError).path).toEqual(['notes'])
    expect((error as MergeError).conflict).toEqual({ base: 'tent', current: 'boat', incoming: 'kite' })
  }
})

test('in a register, a write above all that it has seen wins regardless of clocks', () => {
  const type = latest()
  const [a, b] = [stamps(), stamps()]
  const first = edit(type, null, a, (draft) => draft.set('first'))
  const second = edit(type, first, b, (draft) => draft.set('second'))
  expect(type.view(type.merge(null, first, second))).toBe('second')
})

test.each([
  ['a🌊b', 1, 2, '', 'ab'],
  ['a🌊b', 1, 0, '🌊', 'a🌊🌊b'],
  ['a🌊b', 2, 0, '', 'a🌊b'],
  ['a🌊b', 2, 1, '\udf0b', 'a🌋b'],
  ['a🌊b', 2, 0, 'x', undefined],
  ['a🌊b', 1, 1, '', undefined],
  ['a🌊b', 2, 1, '', undefined],
  ['ab', 1, 0, '\ud83c', undefined],
])('splicing %s at %i for %i with %j gives %s', (before, at, length, inserted, after) => {
  const change = () => edit(text(), before, stamps(), (draft) => draft.splice(at, length, inserted))
  if (after === undefined) expect(codeOf(change)).toBe('INVALID_VALUE')
  else expect(change()).toBe(after)
})

test('the values that a draft has returned do not change later', () => {
  const shown: unknown[] = []
  const value = edit(list(), ['a', 'b'], stamps(), (draft) => {
    shown.push(draft.values)
    draft.insert('c', 1)
    draft.delete('a')
    shown.push(draft.values)
    draft.move('b', 0)
  })
  expect([...shown, value]).toEqual([
    ['a', 'b'],
    ['c', 'b'],
    ['b', 'c'],
  ])
})
