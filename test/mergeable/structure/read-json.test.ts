// `readJson` reads texts with and without escaped field names alike.
import { readJson } from '@coppice/mergeable/internal/helpers'
import { expect, test } from 'vitest'

test.each([
  String.raw`{"a\n":1,"__proto__":{"b":[-0,1e3,null,true]},"a\n":2}`,
  String.raw`["\\","\"",{"\\\"" :"\u00e9"},{"":{}}]`,
  String.raw`{"a":"\\","b":"\":","c":"x\\\"y"}`,
])('%s is read as JSON.parse reads it', (text) => {
  expect(JSON.stringify(readJson(text))).toBe(JSON.stringify(JSON.parse(text)))
})

test.each([String.raw`{"a\n":}`, String.raw`{"a\x":1}`, String.raw`{"a\n":1} 1`, '"\\', String.raw`"\"`])(
  '%s is a syntax error',
  (text) => expect(() => readJson(text)).toThrow(SyntaxError),
)
