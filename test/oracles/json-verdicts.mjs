// Compares the store's verdicts on JSON with those of `JSON.parse` and deep equality, over seeded pairs of texts. It needs
// only the built packages, so any version of Node can run it.
//
//   node test/oracles/json-verdicts.mjs SEED PAIRS
//
// Prints the pairs with a wrong verdict, the number of equal pairs, and a digest of all verdicts.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { Writer } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import { decodeWriteReply, encodeCondPut, encodePut, KvMachine } from '@coppice/vkv/core'
import { AS_JSON } from '@coppice/vkv/internal'
import { seeded } from '../kit/random.mjs'

const [seed, pairs] = process.argv.slice(2).map(Number)
const random = seeded(seed)
const below = (n) => Math.floor(random() * n)
const pick = (list) => list[below(list.length)]
const times = (n, make) => Array.from({ length: n }, make)

/** Each row has the spellings of one double. Neighboring rows differ in as little as one bit. */
const NUMBERS = [
  ['0', '-0', '0.0', '0e7', '1e-999', '2e-324'],
  ['5e-324', '3e-324', '4.9406564584124654e-324'],
  ['1', '1.0', '10E-1', '0.1e+1', '1.00000000000000011102230246251565404236316680908203125'],
  ['1.0000000000000002', '1.00000000000000011102230246251565404236316680908203126'],
  ['-12.5', '-125e-1'],
  ['9007199254740992', '9007199254740993', '9.007199254740992e15'],
  ['9007199254740994', `9007199254740993.${'0'.repeat(900)}1`],
  ['1e+21', `1${'0'.repeat(21)}`, `1${'0'.repeat(20)}1`],
  ['1.7976931348623157e308', '1.7976931348623158e308'],
  ['1e999', '1.7976931348623159e308', `1e${'9'.repeat(30)}`],
]
const STRINGS = [
  '',
  'a',
  'b',
  'a b',
  '0',
  '1',
  '"',
  '\\',
  '/',
  '\n\t\b\f\r',
  '\0',
  'é',
  'e\u0301',
  '😀',
  '\ud800',
  '\ufffd',
]
const NAMES = [...STRINGS, '__proto__', 'toJSON', 'length', 'constructor']
const NOT_JSON = ['', ' ', '01', '1.', '.5', '+1', '1e', '-', 'NaN', 'Infinity', 'undefined', 'tru', "'a'", '"\\x41"']
/** An editor on Windows begins a file with a byte-order mark. The store skips one before a stored value. */
const MARKS = [...times(30, () => ''), '\ufeff', '\ufeff', '\ufeff\ufeff']
const DAMAGE = [...'{}[],:"\\ 0e.-u\n\f\0\u00a0\ufeff'].map((character) => Buffer.from(character))
const NOT_UTF8 = [[0xff], [0xc3], [0xe2, 0x82], [0xed, 0xa0, 0x80], [0xc0, 0xaf]].map((bytes) => Buffer.from(bytes))

function draw(depth) {
  const kind = below(depth === 0 ? 3 : 6)
  if (kind === 0) return { spellings: pick([['null'], ['true'], ['false']]) }
  if (kind === 1) return { spellings: pick(NUMBERS) }
  if (kind === 2) return { string: pick(STRINGS) }
  if (kind === 3) return { elements: times(below(4), () => draw(depth - 1)) }
  return { fields: [...new Set(times(below(4), () => pick(NAMES)))].map((name) => [name, draw(depth - 1)]) }
}

const space = () => pick(['', '', '', ' ', '\n\t', '\r'])

function spellString(string) {
  const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  const spellings = (character) => [
    JSON.stringify(character).slice(1, -1),
    character === '/' ? '\\/' : character.split('').map(escaped).join(''),
  ]
  return `"${[...string].map((character) => pick(spellings(character))).join('')}"`
}

/** With the probability `change`, a part is replaced or left out. */
function spell(value, change) {
  const { spellings, string, elements, fields } = random() < change ? draw(1) : value
  const kept = (parts) => parts.filter(() => random() >= change)
  const field = ([name, part]) => `${space()}${spellString(name)}${space()}:${spell(part, change)}`
  let text
  if (spellings) text = pick(spellings)
  else if (elements)
    text = `[${
      kept(elements)
        .map((part) => spell(part, change))
        .join() || space()
    }]`
  else if (fields) {
    const shuffled = []
    for (const each of kept(fields)) shuffled.splice(below(shuffled.length + 1), 0, each)
    const overridden = shuffled.filter(() => random() < 0.2).map(([name]) => [name, draw(1)])
    text = `{${[...overridden, ...shuffled].map(field).join() || space()}}`
  } else text = spellString(string)
  return space() + text + space()
}

function textOf(value) {
  if (random() < 0.02) return Buffer.from(pick(NOT_JSON))
  const text = Buffer.from(pick(MARKS) + spell(value, pick([0, 0, 0.1])))
  if (random() < 0.8) return text
  const at = below(text.length + 1)
  const inserted = pick([pick(DAMAGE), pick(DAMAGE), pick(NOT_UTF8), Buffer.alloc(0)])
  return Buffer.concat([text.subarray(0, at), inserted, text.subarray(at + below(2))])
}

function isEqual(stored, compared) {
  // After a field name with a backslash, JSON.parse of Node 24 misreads other names. Another character takes its place.
  const replaced = (escape) => (/^\\(\\|u005[cC])$/.test(escape) ? '\u{10ffff}' : escape)
  const withoutSignedZero = (_name, part) => (part === 0 ? 0 : part)
  const parse = (text) => JSON.parse(text.toString().replace(/\\(u005[cC]|.)/gs, replaced), withoutSignedZero)
  try {
    return (
      stored.equals(compared) || isDeepStrictEqual(parse(stored.toString().replace(/^\ufeff/, '')), parse(compared))
    )
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    return false
  }
}

const machine = new KvMachine(nodeBytes)
machine.use(machine.versions.at(-1))
const KEY = Buffer.from('key')
let index = 0

function apply(operation) {
  const out = new Writer()
  machine.apply(++index, 0, operation, 0, operation.length, out, { change() {} })
  return decodeWriteReply(out.view())
}

// The expected verdicts come first, because any object with a backslash in a name can mislead JSON.parse of Node 24.
const cases = times(pairs, () => {
  const value = draw(below(4))
  const [stored, compared] = [textOf(value), textOf(value)]
  return { stored, compared, expected: isEqual(stored, compared) }
})
const wrong = []
const verdicts = cases.map(({ stored, compared, expected }) => {
  apply(encodePut(KEY, stored))
  const condition = encodeCondPut(KEY, compared, undefined)
  condition[1] |= AS_JSON
  const verdict = apply(condition).kind === 'ok'
  if (verdict !== expected) wrong.push([stored.toString(), compared.toString(), verdict])
  return Number(verdict)
})
const digest = createHash('sha256').update(verdicts.join('')).digest('hex')
console.log(JSON.stringify({ wrong: wrong.slice(0, 10), equal: verdicts.filter(Boolean).length, digest }))
