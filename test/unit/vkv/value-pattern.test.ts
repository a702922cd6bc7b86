// The patterns by which the store compares a value that omits generated defaults.
import { expect, test } from 'vitest'
import { jsonPattern } from '../../../packages/vkv/src/client/compat/typed/json-pattern.js'
import { matchesPattern } from '../../../packages/vkv/src/core/native/compat/value-pattern.js'
import fc from '../seeded-fast-check.js'
import { bytes } from './machine-help.js'

const punctuation = fc.string({ unit: fc.constantFrom(...'"\\,:[]{}\0é') })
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
    const pattern = bytes(jsonPattern(make(given, 'id'), JSON.parse(JSON.stringify(make(given)))))
    const matches = (value: unknown) => matchesPattern(bytes(JSON.stringify(value)), pattern)
    expect([matches(make(given)), matches(make(given, generated))]).toEqual([true, true])
    expect(matches(make(other, generated))).toBe(JSON.stringify(other) === JSON.stringify(given))
    expect(matches(Object.assign(make(given, generated) as object, { 3: other, extra: other }))).toBe(false)
  })
  fc.assert(check)
})

test.each(['{"n":1,"id":"a","extra":2}', '{"n":10}', '{"n":1,"idle":2}', '{"n":1,"id":"a}', '{"n":1}}', ''])(
  'the text %j does not match a value with one field and a generated id',
  (value) => expect(matchesPattern(bytes(value), bytes(jsonPattern({ n: 1, id: 'a' }, { n: 1 })))).toBe(false),
)
