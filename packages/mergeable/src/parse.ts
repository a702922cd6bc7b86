// Parses a type expression such as `map<record{cost:counter,tags:set}>`.
import { MergeError } from './errors.ts'
import { isLegacy } from './replay/legacy-rules.ts'
import type { MergeType } from './merge-type.ts'
import { sharedText } from './text/shared-text.ts'
import { text } from './text/text.ts'
import { counter, pncounter } from './types/counters.ts'
import { graph } from './types/graph.ts'
import { heap } from './types/heap.ts'
import { listOf } from './types/list-of.ts'
import { list, queue, stack } from './types/lists.ts'
import { map, option } from './types/maps.ts'
import { record, tuple } from './types/products.ts'
import { latest, mvreg } from './types/registers.ts'
import { dwflag, ewflag, log, orset, pq, set } from './types/sets.ts'
import { tree } from './types/tree.ts'

const SIMPLE: readonly (() => MergeType)[] = [
  counter,
  pncounter,
  set,
  orset,
  ewflag,
  dwflag,
  mvreg,
  latest,
  pq,
  list,
  queue,
  stack,
  graph,
  heap,
  tree,
  log,
  text,
  sharedText,
]
const simpleByName = new Map(SIMPLE.map((make) => [make().name, make()]))
const generics = new Map<string, (...types: MergeType[]) => MergeType>([
  ['map', (type) => map(type!)],
  ['option', (type) => option(type!)],
  ['listOf', (type) => listOf(type!)],
  ['pair', tuple],
  ['tuple', tuple],
])
/**
 * Matches a name, which is any run of characters other than punctuation. The pattern does not test for letters, because
 * the set of letters depends on the platform's version of Unicode.
 */
const WORD = /^[^\s<>{}:,"]+/
/** Limits the nesting of types, so that no expression can exhaust the stack. */
const MAX_DEPTH = 64

/**
 * Returns the type with this name. `own` lists custom types that the expression can refer to. Throws
 * INVALID_TYPE with the position of the error.
 */
export function parseType(name: string, own: readonly MergeType[] = []): MergeType {
  const parser = new Parser(name, new Map(own.map((type) => [type.name, type])))
  return parser.parse()
}

class Parser {
  readonly #text: string
  readonly #own: ReadonlyMap<string, MergeType>
  #at = 0
  #depth = 0

  constructor(text: string, own: ReadonlyMap<string, MergeType>) {
    this.#text = text
    this.#own = own
  }

  parse(): MergeType {
    const type = this.#type()
    this.#skipSpace()
    if (this.#at < this.#text.length) throw this.#error('unexpected characters after the type')
    return type
  }

  #type(): MergeType {
    if (++this.#depth > MAX_DEPTH) throw this.#error('types are nested too deeply')
    const begin = this.#at
    const word = this.#word()
    const made = word === 'record' ? this.#record() : this.#named(word, begin)
    this.#depth--
    return made
  }

  #named(word: string, begin: number): MergeType {
    const generic = generics.get(word)
    if (generic !== undefined) {
      const types = this.#list('<', '>', () => this.#type())
      const wanted = word === 'pair' ? 2 : 1
      if (word !== 'tuple' && types.length !== wanted)
        throw this.#error(`${word} takes ${wanted === 1 ? 'one type' : 'two types'}`)
      return generic(...types)
    }
    const type = this.#own.get(word) ?? (isLegacy() && word === 'sharedText' ? undefined : simpleByName.get(word))
    if (type !== undefined) return type
    this.#at = begin
    throw this.#error(word === '' ? 'a type is missing' : `there is no type ${word}`)
  }

  #record(): MergeType {
    const fields = this.#list('{', '}', () => {
      const name = this.#fieldName()
      this.#take(':')
      return [name, this.#type()] as const
    })
    if (new Set(fields.map(([name]) => name)).size < fields.length) throw this.#error('a field name occurs twice')
    return record(Object.fromEntries(fields))
  }

  #fieldName(): string {
    this.#skipSpace()
    const quoted = /^"(?:[^"\\]|\\.)*"/.exec(this.#text.slice(this.#at))
    if (quoted === null) {
      const word = this.#word()
      if (word === '') throw this.#error('the name of a field is missing')
      return word
    }
    this.#at += quoted[0].length
    try {
      return JSON.parse(quoted[0]) as string
    } catch {
      throw this.#error('the field name is not a valid JSON string')
    }
  }

  #list<T>(open: string, close: string, each: () => T): T[] {
    this.#take(open)
    const found: T[] = []
    if (this.#has(close)) return found
    do found.push(each())
    while (this.#has(','))
    this.#take(close)
    return found
  }

  #word(): string {
    this.#skipSpace()
    const [word = ''] = WORD.exec(this.#text.slice(this.#at)) ?? []
    this.#at += word.length
    return word
  }

  #has(symbol: string): boolean {
    this.#skipSpace()
    if (this.#text[this.#at] !== symbol) return false
    this.#at++
    return true
  }

  #take(symbol: string): void {
    if (!this.#has(symbol)) throw this.#error(`${symbol} is missing`)
  }

  #skipSpace(): void {
    while (/\s/.test(this.#text[this.#at] ?? '')) this.#at++
  }

  #error(what: string): MergeError {
    return new MergeError('INVALID_TYPE', `${what}: ${JSON.stringify(this.#text)}, character ${this.#at + 1}`)
  }
}
