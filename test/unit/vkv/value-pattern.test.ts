// The patterns by which the store compares a value that omits generated defaults.
import { expect, test } from 'vitest'
import {
  asMarked,
  asPattern,
  formatJson,
  withoutMarked,
} from '../../../packages/vkv/src/client/compat/typed/json-pattern.js'
import { matchesPattern } from '../../../packages/vkv/src/core/native/compat/value-pattern.js'
import fc from '../seeded-fast-check.js'
import { bytes } from './machine-help.js'

const punctuation = fc.string({ unit: fc.constantFrom(...'"\\,:[]{} \0é') })
const json = fc
  .oneof(fc.jsonValue(), punctuation, fc.array(punctuation))
  .map((each) => JSON.parse(JSON.stringify(each)))

test.each<[string, (given: unknown, generated?: unknown) => unknown]>([
  ['the last field', (given, id) => ({ given, id })],
  ['all fields of an object', (given, id) => ({ meta: { id, at: id }, given })],
  ['a field of each element', (given, id) => [{ id }, { given, id }]],
  ['an empty field', (given, id = '') => ({ id, given })],
  ['an empty element', (given, id = null) => [id, given, id]],
])('if %s is generated, a value matches exactly when the rest is equal', (_, make) => {
  const check = fc.property(json, json, json, (given, other, generated) => {
    const unfilled = (part: unknown) => JSON.parse(JSON.stringify(make(part)))
    const stored = (part: unknown, id: unknown) => formatJson(asMarked, make(part, id), unfilled(part))
    const pattern = bytes(formatJson(asPattern, make(given, 'id'), unfilled(given)))
    /** The results of the store and of the client. */
    const matches = (text: string) => [
      matchesPattern(bytes(text), pattern),
      withoutMarked(text) === withoutMarked(stored(given, 'id')),
    ]
    fc.pre(generated !== null && generated !== '')
    const isEqual = JSON.stringify(other) === JSON.stringify(given)
    expect(JSON.parse(stored(given, generated))).toEqual(make(given, generated))
    expect(matchesPattern(bytes(JSON.stringify(make(given))), pattern)).toBe(true)
    expect(matches(stored(given, generated))).toEqual([true, true])
    expect(matches(stored(other, generated))).toEqual([isEqual, isEqual])
    expect(matches(JSON.stringify(make(given, generated)))).toEqual([false, false])
    const unmarked = bytes(JSON.stringify(make(given, generated)))
    expect(matchesPattern(bytes(`${stored(other, generated)} `), unmarked)).toBe(isEqual)
    expect(matchesPattern(bytes(`${stored(given, generated)} `), unmarked)).toBe(true)
    const longer = Object.assign(make(given, generated) as object, { 3: other, extra: other })
    expect(matches(formatJson(asMarked, longer, unfilled(given)))).toEqual([false, false])
  })
  fc.assert(check)
})

test.each(['{"n":1,"id": "a" ,"extra":2}', '{"n":10}', '{"n":1,"idle": 2 }', '{"n":1,"id": "a}', '{"n":1}}', ''])(
  'the text %j does not match a value with one field and a generated id',
  (value) =>
    expect(matchesPattern(bytes(value), bytes(formatJson(asPattern, { n: 1, id: 'a' }, { n: 1 })))).toBe(false),
)

test.each([
  ['"a b"', '"ab"'],
  ['"a\\" "', '"a\\""'],
  ['[1 2]', '[12]'],
  ['{" a":1}', '{"a":1}'],
])('the space in %s is no mark', (value, pattern) => expect(matchesPattern(bytes(value), bytes(pattern))).toBe(false))
