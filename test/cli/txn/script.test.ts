// Transactions as files: what is accepted, and that a mistake names its place.
import { expect, test } from 'vitest'
import { ExitError, EXIT } from '../../../packages/server/src/base/exit.ts'
import { bytesOfValue, parseTxnScript } from '../../../packages/cli/src/txn/script.ts'

test('a complete script is accepted', () => {
  const source = `{
    "if": [{ "key": "a", "version": 3, "exists": true }],
    "then": [{ "put": "a", "value": "" }, { "put": "b", "valueBase64": "/w==" }, { "delete": "c" }, { "get": "d" }]
  }`
  const script = parseTxnScript(source, 'x.json')
  expect(script.else).toEqual([])
  expect(script.then.map((step) => ('put' in step ? [...bytesOfValue(step)] : step))).toEqual([
    [],
    [255],
    { delete: 'c' },
    { get: 'd' },
  ])
})

test('lifetimes and an idempotency key are accepted', () => {
  const script = parseTxnScript(
    `{
      "idempotencyKey": "payment-7", "idempotencyTtl": "1h",
      "then": [{ "put": "a", "value": "", "ttl": "5m" }, { "put": "b", "value": "", "ttl": "70ms", "session": 12 }],
      "else": [{ "put": "c", "value": "", "session": 12 }]
    }`,
    'x.json',
  )
  expect(script).toMatchObject({ idempotencyKey: 'payment-7', idempotencyTtl: 3_600_000 })
  expect([...script.then, ...script.else].map((step) => 'put' in step && [step.ttl, step.session])).toEqual([
    [300_000, undefined],
    [70, 12],
    [undefined, 12],
  ])
})

test.each([
  ['no JSON', '{', /x\.json is not JSON/],
  ['an unknown list', '{"when":[]}', /"when"/],
  ['an unknown condition', '{"if":[{"key":"a","verson":1}]}', /"verson"[\s\S]*if\[0\]/],
  [
    'a condition without any',
    '{"if":[{"key":"a"}]}',
    /needs a condition on its key, such as "version", "value" or "exists"[\s\S]*if\[0\]/,
  ],
  ['a negative version', '{"if":[{"key":"a","version":-1}]}', /if\[0\]\.version/],
  ['a step that is none', '{"then":[{"get":"a"},{"inc":"b"}]}', /must be \{"put"[\s\S]*then\[1\]/],
  ['a put without a value', '{"then":[{"put":"a"}]}', /then\[0\]/],
  ['a ttl that is none', '{"then":[{"put":"a","value":"x","ttl":"soon"}]}', /"ttl" such as "5m"[\s\S]*then\[0\]/],
  ['a ttl without a unit', '{"then":[{"put":"a","value":"x","ttl":60}]}', /"ttl" such as "5m"[\s\S]*then\[0\]/],
  ['an idempotencyTtl without a unit', '{"idempotencyTtl":"60"}', /write 60s for seconds[\s\S]*idempotencyTtl/],
  ['a ttl of nothing', '{"then":[{"put":"a","value":"x","ttl":0}]}', /"ttl" such as "5m"[\s\S]*then\[0\]/],
  ['a session that is none', '{"then":[{"put":"a","value":"x","session":"me"}]}', /then\[0\]/],
  ['a ttl of a delete', '{"then":[{"delete":"a","ttl":5}]}', /then\[0\]/],
  ['half a character', '{"then":[{"put":"a","value":"\\ud800"}]}', /contains an unpaired surrogate[\s\S]*then/],
  ['an idempotencyTtl that is none', '{"idempotencyTtl":"soon"}', /a duration such as[\s\S]*idempotencyTtl/],
  ['an empty idempotency key', '{"idempotencyKey":""}', /idempotencyKey/],
  ['a put with two values', '{"then":[{"put":"a","value":"x","valueBase64":""}]}', /then\[0\]/],
])('a script is refused by name: %s', (_, source, message) => {
  let thrown: unknown
  try {
    parseTxnScript(source, 'x.json')
  } catch (error) {
    thrown = error
  }
  expect(thrown).toBeInstanceOf(ExitError)
  expect(thrown).toMatchObject({ exitCode: EXIT.usage })
  expect((thrown as Error).message).toMatch(message)
})
