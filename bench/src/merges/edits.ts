// The edits that every system makes: the initial content of a value, and the changes after that. Values keep their
// size, so any growth of a system's state is history.
import { Random } from '@coppice/cli/bench'

/** The number of elements in a value, or of lines in a text. */
export const SIZE = 1_000
const WORDS_IN_LINE = 4
/** The length of a word, including the space after it. */
const WORD = 8

/** The operations of a copy, for each kind of value. */
export interface Verbs {
  readonly counter: { add(by: number): void }
  readonly set: { has(element: string): boolean; add(element: string): void; delete(element: string): void }
  /** A map from keys to records that have a title and a counter. */
  readonly map: {
    has(key: string): boolean
    rename(key: string, title: string): void
    count(key: string, by: number): void
    delete(key: string): void
  }
  readonly list: { readonly length: number; insert(at: number, element: string): void; delete(at: number): void }
  readonly queue: { readonly length: number; push(element: string): void; pop(): void }
  readonly text: { splice(at: number, length: number, text: string): void }
}

export type Kind = keyof Verbs
export const KINDS = ['counter', 'set', 'map', 'list', 'queue', 'text'] as const satisfies readonly Kind[]

/** The editor of the first or the second copy, with its own random numbers. */
export interface Editor {
  readonly copy: number
  readonly random: Random
  /** Returns a string that has not been used before. */
  fresh(): string
}

interface Script<V> {
  fill(value: V, editor: Editor): void
  /** One edit. */
  edit(value: V, editor: Editor): void
}

const nameOf = (i: number): string => `element ${i}`

export const SCRIPTS: { readonly [K in Kind]: Script<Verbs[K]> } = {
  counter: {
    fill: (value) => value.add(1_000_000),
    edit: (value, { random }) => value.add(random.below(9) - 4),
  },
  set: {
    fill: (value) => times(SIZE, (i) => value.add(nameOf(i))),
    edit(value, { random }) {
      const element = nameOf(random.below(2 * SIZE))
      if (value.has(element)) value.delete(element)
      else value.add(element)
    },
  },
  map: {
    fill: (value) => times(SIZE, (i) => value.rename(nameOf(i), `title ${i}`)),
    edit(value, { random }) {
      const key = nameOf(random.below(SIZE))
      const what = random.fraction()
      if (what < 0.45) value.rename(key, `title ${random.below(SIZE)}`)
      else if (what < 0.95 || !value.has(key)) value.count(key, 1)
      else value.delete(key)
    },
  },
  list: {
    fill: (value, { fresh }) => times(SIZE, () => value.insert(value.length, fresh())),
    edit(value, { random, fresh }) {
      if (value.length > SIZE) value.delete(random.below(value.length))
      else value.insert(random.below(value.length + 1), fresh())
    },
  },
  queue: {
    fill: (value, { fresh }) => times(SIZE, () => value.push(fresh())),
    edit(value, { fresh }) {
      if (value.length > SIZE) value.pop()
      else value.push(fresh())
    },
  },
  // Each copy writes in its own half. Coppice reports a conflict if both change the same word, while the other systems
  // keep both changes.
  text: {
    fill: (value, { random }) =>
      value.splice(0, 0, Array.from({ length: SIZE }, () => `${wordsOf(WORDS_IN_LINE, random)}\n`).join('')),
    edit(value, { copy, random }) {
      const line = random.below(SIZE / 2) + copy * (SIZE / 2)
      value.splice(line * WORDS_IN_LINE * WORD + random.below(WORDS_IN_LINE) * WORD, WORD - 1, wordsOf(1, random))
    },
  },
}

function times(count: number, work: (i: number) => void): void {
  for (let i = 0; i < count; i++) work(i)
}

/** All words have the same length, so each keeps its position. */
function wordsOf(count: number, random: Random): string {
  return Array.from({ length: count }, () =>
    Array.from({ length: WORD - 1 }, () => String.fromCharCode(0x61 + random.below(26))).join(''),
  ).join(' ')
}

/** Draws the same random numbers for every system. */
export function editorOf(copy: number): Editor {
  let made = 0
  return { copy, random: new Random(copy), fresh: () => `${copy}-${(made++).toString(36)}` }
}
