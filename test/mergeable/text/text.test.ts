// The two text types: `text` never invents a number or an emoji, and `sharedText` keeps every insertion whole.
import { edit, sharedText, text, type TextDraft, type TextRun } from '@coppice/mergeable'
import { expect, test } from 'vitest'
import { stamps } from '../support/random-edits.ts'
import { seeded } from '../../kit/random.mjs'

test.each([
  ['Total: 10.50 EUR', 'Total: 12.50 EUR', 'Total: 10.99 EUR'],
  ['1,000,000', '2,000,000', '1,000,500'],
  ['at 10:30', 'at 11:30', 'at 10:45'],
  ['on 2024-01-15', 'on 2025-01-15', 'on 2024-01-20'],
  ['1.5e-10', '2.5e-10', '1.5e-20'],
  ['x 👨‍👩‍👧 y', 'x 👩‍👩‍👧 y', 'x 👨‍👩‍👦 y'],
  ['x 👩🏻‍💻 y', 'x 👨🏻‍💻 y', 'x 👩🏻‍🚀 y'],
  ['x 🇩🇪🇫🇷 y', 'x 🇩🇰🇫🇷 y', 'x 🇧🇪🇫🇷 y'],
])('the text %s conflicts when it is changed to %s and %s', (base, a, b) => {
  expect(() => text().merge(base, a, b)).toThrow('the same words')
})

test('a text merges changes of two numbers in one line', () => {
  expect(text().merge('10.50, 3.20.', '12.50, 3.20.', '10.50, 3.99.')).toBe('12.50, 3.99.')
})

const TYPE = sharedText()
type Runs = readonly TextRun[]
const changed = (from: Runs, ...changes: ((draft: TextDraft) => void)[]) => {
  const own = stamps()
  return changes.reduce((value, change) => edit(TYPE, value, own, change), from)
}
const written = (value: string) => changed([], (t) => t.set(value))
const merged = (base: Runs, a: Runs, b: Runs) => {
  expect(TYPE.merge(base, a, b)).toEqual(TYPE.merge(base, b, a))
  return TYPE.view(TYPE.merge(base, a, b))
}

test('a shared text never interleaves typing at one position, forwards or backwards', () => {
  const base = written('Hello !')
  const forwards = (word: string) => changed(base, ...[...word].map((c, i) => (t: TextDraft) => t.splice(6 + i, 0, c)))
  const backwards = (word: string) =>
    changed(base, ...[...word].reverse().map((c) => (t: TextDraft) => t.splice(6, 0, c)))
  for (const a of [forwards, backwards])
    for (const b of [forwards, backwards]) expect(merged(base, a('Ada'), b('Bob'))).toMatch(/^Hello (AdaBob|BobAda)!$/)
  expect(forwards('continuous typing')).toHaveLength(3)
})

test('a shared text keeps the lines that both sides append', () => {
  const base = written('one\n')
  const [a, b] = ['one\ntwo\n', 'one\nthree\n'].map((next) => changed(base, (t) => t.set(next)))
  expect(merged(base, a!, b!)).toMatch(/^one\n(two\nthree|three\ntwo)\n$/)
})

test('setting a shared text with changes at both ends keeps an insertion between them in place', () => {
  const base = written('red green blue black')
  const a = changed(base, (t) => t.set('pink green blue white'))
  expect(
    merged(
      base,
      a,
      changed(base, (t) => t.splice(10, 0, 'and ')),
    ),
  ).toBe('pink green and blue white')
})

test('an insertion into a deleted range of a shared text survives', () => {
  const base = written('abcdef')
  expect(
    merged(
      base,
      changed(base, (t) => t.splice(1, 4, '')),
      changed(base, (t) => t.splice(3, 0, 'X')),
    ),
  ).toBe('aXf')
})

const graphemesOf = (value: string) => [...new Intl.Segmenter().segment(value)].map(({ segment }) => segment)

test.each([
  ['👍', '👍🏽', '👍🏿'],
  ['👨‍👩‍👧', '👩‍👩‍👧', '👨‍👩‍👦'],
  ['🇩🇪', '🇩🇰', '🇧🇪'],
  ['🌊', '🌋', '🌍'],
  ['e', 'e\u0301', 'e\u0323'],
])('the shared text %s, changed to %s and %s, has both and no mixture', (first, a, b) => {
  const base = written(`<${first}>`)
  const [x, y] = [a, b].map((next) => changed(base, (t) => t.set(`<${next}>`)))
  expect(graphemesOf(merged(base, x!, y!)).sort()).toEqual(['<', '>', a, b].sort())
})

test('a splice inside a grapheme moves to its boundaries', () => {
  const base = written('a👨‍👩‍👧b')
  expect(TYPE.view(changed(base, (t) => t.splice(2, 0, 'x')))).toBe('a👨‍👩‍👧xb')
  expect(TYPE.view(changed(base, (t) => t.splice(4, 1, '')))).toBe('ab')
  for (const [at, length] of [
    [-1, 0],
    [99, 0],
    [0.5, 0],
    [0, -1],
    [0, Number.NaN],
  ] as const)
    expect(() => changed(base, (t) => t.splice(at, length, 'x'))).toThrow(/position|length/)
  expect(() => changed(base, (t) => t.splice(0, 0, '\ud83c'))).toThrow('lone surrogate')
})

test('setting a shared text gives that string, and cuts only between graphemes', () => {
  const random = seeded(6)
  const PIECES = ['a', 'b', ' ', ' ', '\r', '\n', '\u0301', '👩', '🏽', '\u200d', '💻', '🇩', '🇪', '1', '.']
  const piece = () => PIECES[Math.floor(random() * PIECES.length)]!
  const own = stamps()
  let value: Runs = []
  for (let round = 0; round < 400; round++) {
    const kept = [...TYPE.view(value)]
      .slice(0, 30)
      .flatMap((c) => (random() < 0.1 ? [] : random() < 0.15 ? [c, piece()] : [c]))
    const next = [piece(), ...kept].join('')
    value = edit(TYPE, value, own, (t) => t.set(next))
    expect(TYPE.view(value)).toBe(next)
    expect(value.flatMap((run) => graphemesOf(run[2]))).toEqual(graphemesOf(next))
  }
})

// The oracle is plain strings of unique characters.
test('random edits of a shared text keep the order of each side, and insertions never interleave', () => {
  const random = seeded(8)
  const below = (n: number) => Math.floor(random() * n)
  let code = 0x4e00
  const typed = (t: TextDraft) =>
    t.splice(
      below(t.value.length + 1),
      below(3),
      Array.from({ length: below(4) }, () => String.fromCharCode(code++)).join(''),
    )
  let base: Runs = []
  for (let round = 0; round < 250; round++) {
    const sides = [changed(base, typed, typed, typed), changed(base, typed, typed, typed)] as const
    const [l, a, b] = [base, ...sides].map((each) => TYPE.view(each)) as [string, string, string]
    const result = merged(base, ...sides)
    const survivors = [...new Set(a + b)].filter((c) => !l.includes(c) || (a.includes(c) && b.includes(c)))
    expect([...result].sort()).toEqual(survivors.sort())
    for (const side of [a, b]) {
      expect([...result].filter((c) => side.includes(c))).toEqual([...side].filter((c) => result.includes(c)))
      for (const inserted of [...side]
        .map((c) => (l.includes(c) ? ' ' : c))
        .join('')
        .split(' '))
        expect(result).toContain(inserted)
    }
    base = round % 25 === 0 ? [] : TYPE.merge(base, ...sides)
  }
})
