// The patterns by which the store compares a value that omits generated defaults, when it replays a log of 0.8.0.
import { expect, test } from 'vitest'
import { matchesPattern } from '../../../../../packages/vkv/src/core/native/replay/value-pattern.ts'
import fc from '../../../../kit/seeded-fast-check.ts'
import { bytes } from '../../../support/machine-help.ts'

const isObject = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null
const fieldOf = (object: Record<string, unknown>, name: string) =>
  Object.hasOwn(object, name) ? object[name] : undefined

/** Returns the text that 0.8.0 stored for `filled`: each part that differs from `given` has a space on both sides. */
function markedJson(filled: unknown, given: unknown): string {
  if (filled === given) return JSON.stringify(given)
  if (!isObject(filled) || !isObject(given)) return ` ${JSON.stringify(filled)} `
  const isArray = Array.isArray(filled)
  const parts = Object.entries(filled).map(
    ([name, part]) => (isArray ? '' : `${JSON.stringify(name)}:`) + markedJson(part, fieldOf(given, name)),
  )
  return isArray ? `[${parts.join()}]` : `{${parts.join()}}`
}

/** Returns the pattern that 0.8.0 logged for `given`, whose generated parts are those of `filled`. */
function patternOf(filled: unknown, given: unknown, head = ''): string {
  if (filled === given) return head + JSON.stringify(given)
  if (!isObject(filled) || !isObject(given))
    return given === undefined ? `\0${head} \0` : `${head}\0 \0\0${JSON.stringify(given)}\0`
  const isArray = Array.isArray(filled)
  const parts = Object.entries(filled).map(([name, part], i) =>
    patternOf(part, fieldOf(given, name), (i > 0 ? ',' : '') + (isArray ? '' : `${JSON.stringify(name)}:`)),
  )
  return head + (isArray ? `[${parts.join('')}]` : `{${parts.join('')}}`)
}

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
])('if %s is generated, a value matches exactly when the rest is equal', async (_, make) => {
  const check = fc.property(json, json, json, (given, other, generated) => {
    const unfilled = (part: unknown) => JSON.parse(JSON.stringify(make(part)))
    const stored = (part: unknown, id: unknown) => markedJson(make(part, id), unfilled(part))
    const pattern = bytes(patternOf(make(given, 'id'), unfilled(given)))
    const matches = (text: string) => matchesPattern(bytes(text), pattern)
    fc.pre(generated !== null && generated !== '')
    const isEqual = JSON.stringify(other) === JSON.stringify(given)
    expect(JSON.parse(stored(given, generated))).toEqual(make(given, generated))
    expect(matchesPattern(bytes(JSON.stringify(make(given))), pattern)).toBe(true)
    expect(matches(stored(given, generated))).toBe(true)
    expect(matches(stored(other, generated))).toBe(isEqual)
    expect(matches(JSON.stringify(make(given, generated)))).toBe(false)
    const unmarked = bytes(JSON.stringify(make(given, generated)))
    expect(matchesPattern(bytes(`${stored(other, generated)} `), unmarked)).toBe(isEqual)
    expect(matchesPattern(bytes(`${stored(given, generated)} `), unmarked)).toBe(true)
    const longer = Object.assign(make(given, generated) as object, { 3: other, extra: other })
    expect(matches(markedJson(longer, unfilled(given)))).toBe(false)
  })
  await fc.assert(check)
})

test.each(['{"n":1,"id": "a" ,"extra":2}', '{"n":10}', '{"n":1,"idle": 2 }', '{"n":1,"id": "a}', '{"n":1}}', ''])(
  'the text %j does not match a value with one field and a generated id',
  (value) => expect(matchesPattern(bytes(value), bytes(patternOf({ n: 1, id: 'a' }, { n: 1 })))).toBe(false),
)

test.each([
  ['"a b"', '"ab"'],
  ['"a\\" "', '"a\\""'],
  ['[1 2]', '[12]'],
  ['{" a":1}', '{"a":1}'],
])('the space in %s is no mark', (value, pattern) => expect(matchesPattern(bytes(value), bytes(pattern))).toBe(false))
