// Any valid token may ask for a replica's condition, so the keys of lost values are named only to some.
import { expect, test } from 'vitest'
import { onControlRequest } from '../../../../../packages/replica/src/core/node/dispatch/control-requests.ts'

const READER = { read: true, write: false, lock: false, prefixes: [] }

test.each([
  ['a token with all rights', true, {}],
  ['a token that reads all keys', true, { allowed: READER }],
  ['a token for metrics', false, { allowed: { ...READER, read: false } }],
  ['a token with a prefix', false, { allowed: { ...READER, prefixes: [Uint8Array.of(1)] } }],
  ['a user with ranges', false, { allowed: { ...READER, ranges: {} } }],
  ['a token that only other members know', false, { refusal: {} }],
])('whether %s learns the keys of lost values is %s', (_, expected, permit) => {
  const asked: boolean[] = []
  const s = {
    state: {},
    access: { permitOf: () => permit },
    recovered: { changes: { values: { lost: new Set([1]) } } },
  }
  const parts = {
    questions: { onControl: (_connection: number, _id: number, serve: () => void) => serve() },
    scrub: { report: (_since: number, mayNameKeys: boolean) => asked.push(mayNameKeys) },
    hash: { onAsk: () => undefined },
  }
  onControlRequest(s as never, parts as never, 1, { kind: 'hash', requestId: 1, index: 1, scrubSince: 0 })
  expect(asked).toEqual([expected])
})
