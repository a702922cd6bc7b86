// A delta makes the text again that it was made from, and refuses every other use.
import { applyDelta, deltaOf, MergeError } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { seeded } from '../kit/random.mjs'

const ALPHABET = ['a', 'b', '"', '\\', '\u{1f600}', 'ß', '[1,2,3],']

test('a delta of edits at several places rebuilds the text', () => {
  const random = seeded(7)
  const some = (length: number): string =>
    Array.from({ length }, () => ALPHABET[Math.floor(random() * ALPHABET.length)]).join('')
  for (let run = 0; run < 300; run++) {
    const base = some(Math.floor(random() * 2_000))
    let next = base
    for (let edits = Math.floor(random() * 4); edits > 0; edits--) {
      const at = Math.floor(random() * next.length)
      next = next.slice(0, at) + some(Math.floor(random() * 9)) + next.slice(at + Math.floor(random() * 40))
    }
    const delta = deltaOf(base, next)
    if (delta !== undefined) expect(applyDelta(base, JSON.parse(JSON.stringify(delta)))).toBe(next)
  }
})

test('the delta of small edits of a long text is short', () => {
  const base = Array.from({ length: 5_000 }, (_, i) => `line ${i}`).join('\n')
  const next = base.replace('line 10\n', 'another line 10\n').replace('line 4000\n', '')
  expect(JSON.stringify(deltaOf(base, next)).length).toBeLessThan(100)
})

test.each([['no list'], [[[0, 4]]], [[[-1, 1]]], [[[0.5, 1]]], [[[0]]], [[null]], [[{ from: 0 }]]])(
  'applyDelta refuses %j',
  (delta) => expect(() => applyDelta('abc', delta)).toThrow(MergeError),
)

test('applyDelta refuses an oversized result before building it', () => {
  const long = 'x'.repeat(1_000)
  const delta = Array.from({ length: 1_000 }, () => [0, 1_000])
  expect(() => applyDelta(long, delta, 5_000)).toThrow('more than 5000 characters')
})
