// Compares two JSON texts by their meaning (PROTOCOL 9), with the result of `JSON.parse` and deep equality: white space,
// the order of fields, escapes and the spelling of numbers do not matter, and the last of two equal field names counts.
//
// Every replica must reach the same verdict. `JSON.parse` cannot promise that: in Node 24, it reads the field name "\n" as
// "\\" if an earlier text had that name in the same place. The parser here has no such state, and does not recurse.

type Json = null | boolean | number | string | Json[] | Map<string, Json>

const [QUOTE, COMMA, COLON, BACKSLASH] = [0x22, 0x2c, 0x3a, 0x5c]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y
const HEX_CODE = /^[\da-fA-F]{4}$/
const LITERALS = [true, false, null]
const ESCAPED = '"\\/bfnrt'
const UNESCAPED = '"\\/\b\f\n\r\t'

/** Returns false if either text is not JSON. Numbers are compared as doubles, and -0 equals 0. */
export function sameJson(left: string, right: string): boolean {
  const pending = [new Parser(left).parse(), new Parser(right).parse()]
  while (pending.length > 0) {
    const b = pending.pop()
    const a = pending.pop()
    if (Array.isArray(a)) {
      if (!Array.isArray(b) || a.length !== b.length) return false
      for (let i = 0; i < a.length; i++) pending.push(a[i], b[i])
    } else if (a instanceof Map) {
      if (!(b instanceof Map) || a.size !== b.size) return false
      for (const [name, field] of a) pending.push(field, b.get(name))
    } else if (a === undefined || a !== b) return false
  }
  return true
}

/** Each method returns undefined if the text is malformed. */
class Parser {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  parse(): Json | undefined {
    const root: Json[] = []
    const outer: (Json[] | Map<string, Json>)[] = []
    let open: Json[] | Map<string, Json> = root
    for (;;) {
      const name = Array.isArray(open) ? '' : this.#name()
      const value = this.#value()
      if (name === undefined || value === undefined) return undefined
      if (Array.isArray(open)) open.push(value)
      else open.set(name, value)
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
    return this.#takes(COLON) ? name : undefined
  }

  /** Reads only the opening bracket of an array or an object, and returns it empty. */
  #value(): Json | undefined {
    if (this.#takes(QUOTE)) return this.#string()
    if (this.#takes(OPEN_OBJECT)) return new Map()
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
      if (code < 0x20) return undefined
      if (code !== QUOTE && code !== BACKSLASH) continue
      result += text.slice(start, at)
      this.#at = at + 1
      if (code === QUOTE) return result
      const character = this.#escape()
      if (character === undefined) return undefined
      result += character
      start = this.#at
      at = start - 1
    }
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
