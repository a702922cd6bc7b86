// What an undo does with each key: the plan is made of what the key was and is.
import { parseSize } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { momentOption } from '../../../packages/cli/src/kv/moment.ts'
import { agoText, shownValue } from '../../../packages/cli/src/kv/show.ts'
import { stepFor } from '../../../packages/cli/src/kv/undo-plan.ts'

const key = Buffer.from('orders/1')
const old = { value: Buffer.from('old'), version: 3 }
const now = { value: Buffer.from('now'), version: 9 }
const counter = { type: 'counter', typeVersion: 1 }
const mine = { id: 5, lives: true }

test.each([
  ['deleted', old, undefined, { kind: 'restore', value: old.value, ifVersion: 0 }],
  ['changed', old, now, { kind: 'change', value: old.value, ifVersion: 9 }],
  ['made since', undefined, now, { kind: 'delete', ifVersion: 9 }],
  ['deleted with a ttl', { ...old, endsInMs: 70 }, undefined, { kind: 'restore', endsInMs: 70 }],
  ['whose ttl is over', { ...old, endsInMs: 0 }, undefined, { why: "the key's ttl has expired" }],
  ['of an ended session', { ...old, session: { ...mine, lives: false } }, undefined, { why: /has ended/ }],
  ['of a session that lives', { ...old, session: mine }, undefined, { kind: 'restore', session: 5 }],
  ['that a session has now', old, { ...now, session: mine }, { why: /an active session/ }],
  ['with a mergeable value', { ...old, mergeable: counter }, undefined, { kind: 'restore', mergeable: counter }],
  ['mergeable now, not then', old, { ...now, mergeable: counter }, { why: /mergeable value \(counter\) now/ }],
])('the undo step for a key: %s', (_, before, present, expected) => {
  const step = stepFor({ key, before, now: present })
  const { why, ...others } = expected as { why?: string | RegExp }
  expect(step).toMatchObject({ key, ...others })
  expect('why' in step).toBe(why !== undefined)
  if ('why' in step) expect(step.why).toMatch(why!)
})

test('a moment is an index or a time ago', () => {
  expect(momentOption('1041')).toEqual({ index: 1_041 })
  expect(momentOption('10m')).toEqual({ agoMs: 600_000 })
  for (const wrong of ['', '-3', '1.5', 'yesterday', '99999999999999999999'])
    expect(() => momentOption(wrong)).toThrow('an index')
})

test('a size is shown with its unit', () => {
  expect(['0', '12', '64MiB', '1.5 GiB', 7].map(parseSize)).toEqual([0, 12, 2 ** 26, 1.5 * 2 ** 30, 7])
  expect(['1GB', '2 kB', '512Mi', '1.5Ti'].map(parseSize)).toEqual([1e9, 2_000, 2 ** 29, 1.5 * 2 ** 40])
  expect(['64 mb', '', '-1', 'MiB'].map(parseSize)).toEqual([undefined, undefined, undefined, undefined])
})

test('a value is shown on one line, and a long one is cut', () => {
  expect(shownValue(Buffer.from('a\u001b[2J\n'))).toBe('"a\\x1b[2J\\x0a"')
  expect(shownValue(Buffer.from('ä'.repeat(500)))).toBe(`"${'ä'.repeat(60)}…" (1000 bytes)`)
  expect([5_000, 600_000, 9_000_000, 300_000_000].map(agoText)).toEqual(['5s', '10m', '2h', '3d'])
})
