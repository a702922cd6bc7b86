// Parses JSON with the same result on every JavaScript engine, so that replicas and working copies agree.
//
// `JSON.parse` cannot promise that: in Node 26.9, it reads the field name "\n" as "\\" if an earlier text had that name
// in the same place. A text with an escape sequence in a field name therefore goes to a parser without such state.
import type { Json } from '../elements/element.ts'

type Container = Parsed[] | { [name: string]: Parsed }
type Parsed = null | boolean | number | string | Container

const [QUOTE, COMMA, COLON, BACKSLASH] = [0x22, 0x2c, 0x3a, 0x5c]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const HEX_CODE = /^[\da-fA-F]{4}$/
const LITERALS = [true, false, null]
const ESCAPED = '"\\/bfnrt'
const UNESCAPED = '"\\/\b\f\n\r\t'

const BEFORE_COLON = /\s*:/y

/** Returns what `JSON.parse` is specified to return, and throws a SyntaxError if the text is not JSON. */
export function readJson(text: string): Json {
  if (!hasEscapedName(text)) return JSON.parse(text) as Json
  const value = new Parser(text).parse()
  if (value === undefined) throw new SyntaxError('the text is not valid JSON')
  return value
}

/** Returns the offset at which a text stops being JSON, or undefined if it is JSON. */
export function offsetOfJsonError(text: string): number | undefined {
  const parser = new Parser(text)
  return parser.parse() === undefined ? parser.offset : undefined
}

/** In JSON, a backslash occurs only in a string, and a string is a field name if a colon follows it. */
function hasEscapedName(text: string): boolean {
  let at = text.indexOf('\\')
  while (at >= 0) {
    let quote = -1
    // Skip escape sequences until none comes before the next quote, which then ends the string.
    while (at >= 0 && (quote < 0 || at < quote)) {
      if (quote < at + 2) quote = text.indexOf('"', at + 2)
      if (quote < 0) return false
      at = text.indexOf('\\', at + 2)
    }
    BEFORE_COLON.lastIndex = quote + 1
    if (BEFORE_COLON.test(text)) return true
  }
  return false
}

/** Each method returns undefined if the text is malformed. */
class Parser {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  /** Where the parser has stopped. */
  get offset(): number {
    return this.#at
  }

  parse(): Parsed | undefined {
    const root: Parsed[] = []
    const outer: Container[] = []
    let open: Container = root
    for (;;) {
      const name: string | undefined = Array.isArray(open) ? '' : this.#name()
      const value: Parsed | undefined = name === undefined ? undefined : this.#value()
      if (name === undefined || value === undefined) return undefined
      if (Array.isArray(open)) open.push(value)
      // An assignment would treat `__proto__` as the prototype.
      else Object.defineProperty(open, name, { value, enumerable: true, writable: true, configurable: true })
      if (typeof value === 'object' && value !== null && !this.#closes(value)) {
        outer.push(open)
        open = value
        continue
      }
      while (open !== root && this.#closes(open)) open = outer.pop()!
      if (open === root) return Number.isNaN(this.#peek()) ? root[0] : undefined
      if (!this.#takes(COMMA)) return undefined
    }
  }

  #name(): string | undefined {
    const name = this.#takes(QUOTE) ? this.#string() : undefined
    return name !== undefined && this.#takes(COLON) ? name : undefined
  }

  /** Reads only the opening bracket of an array or an object, and returns it empty. */
  #value(): Parsed | undefined {
    if (this.#takes(QUOTE)) return this.#string()
    if (this.#takes(OPEN_OBJECT)) return {}
    if (this.#takes(OPEN_ARRAY)) return []
    const start = this.#at
    NUMBER.lastIndex = start
    if (NUMBER.test(this.#text)) {
      this.#at = NUMBER.lastIndex
      return Number(this.#text.slice(start, this.#at))
    }
    const literal = LITERALS.find((each) => this.#text.startsWith(String(each), start))
    if (literal !== undefined) this.#at += String(literal).length
    return literal
  }

  /** Reads a string from after its opening quote. */
  #string(): string | undefined {
    const text = this.#text
    let result = ''
    for (let start = this.#at, at = start; at < text.length; at++) {
      const code = text.charCodeAt(at)
      if (code >= 0x20 && code !== QUOTE && code !== BACKSLASH) continue
      this.#at = at
      if (code < 0x20) return undefined
      result += text.slice(start, at)
      this.#at = at + 1
      if (code === QUOTE) return result
      const character = this.#escape()
      if (character === undefined) return undefined
      result += character
      start = this.#at
      at = start - 1
    }
    this.#at = text.length
    return undefined
  }

  /** Reads an escape sequence from after its backslash. */
  #escape(): string | undefined {
    const letter = this.#text[this.#at++]
    if (letter !== 'u') return letter && UNESCAPED[ESCAPED.indexOf(letter)]
    const digits = this.#text.slice(this.#at, this.#at + 4)
    this.#at += 4
    return HEX_CODE.test(digits) ? String.fromCharCode(parseInt(digits, 16)) : undefined
  }

  #closes(container: object): boolean {
    return this.#takes(Array.isArray(container) ? CLOSE_ARRAY : CLOSE_OBJECT)
  }

  #takes(code: number): boolean {
    if (this.#peek() !== code) return false
    this.#at++
    return true
  }

  /** Skips white space, and returns the next character's code, or NaN at the end. */
  #peek(): number {
    for (; this.#at < this.#text.length; this.#at++) {
      const code = this.#text.charCodeAt(this.#at)
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return code
    }
    return NaN
  }
}
