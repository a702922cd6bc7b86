// The total order of elements, which breaks all ties: null < booleans < numbers < strings by their UTF-8
// bytes < arrays < objects.
import { type Element, isList, type Json, jsonOf } from './element.ts'

/** Returns a negative number, 0 or a positive number, as `sort` expects. */
export function compare(a: Element, b: Element): number {
  if (a === b) return 0
  const rank = rankOf(a)
  const other = rankOf(b)
  if (rank !== other) return rank - other
  switch (rank) {
    case NUMBER:
      return (a as number) < (b as number) ? -1 : (a as number) > (b as number) ? 1 : 0
    case TEXT:
      return compareTexts(a as string, b as string)
    case LIST:
      return compareLists(a as readonly Element[], b as readonly Element[])
    case OBJECT:
      return compareLists(entriesOf(a), entriesOf(b))
    default:
      return Number(a) - Number(b)
  }
}

/** Whether two elements are equal. Only arrays and objects can be equal without being identical. */
export function isSame(a: Element, b: Element): boolean {
  return a === b || (typeof a === 'object' && typeof b === 'object' && compare(a, b) === 0)
}

const BOOLEAN = 1
const NUMBER = 2
const TEXT = 3
const LIST = 4
const OBJECT = 5

function rankOf(element: Element): number {
  switch (typeof element) {
    case 'boolean':
      return BOOLEAN
    case 'number':
    case 'bigint':
      return NUMBER
    case 'string':
      return TEXT
    default:
      return element === null ? 0 : isList(element) ? LIST : OBJECT
  }
}

function compareLists(a: readonly Element[], b: readonly Element[]): number {
  const shorter = Math.min(a.length, b.length)
  for (let i = 0; i < shorter; i++) {
    const order = compare(a[i]!, b[i]!)
    if (order !== 0) return order
  }
  return a.length - b.length
}

function entriesOf(element: Element): readonly Element[] {
  return Object.entries(element as Record<string, Element>).sort(([a], [b]) => compareTexts(a, b))
}

/**
 * Compares by UTF-8 bytes, which is the order of code points. It differs from the order of UTF-16 code
 * units in that a surrogate pair sorts after every other character.
 */
export function compareTexts(a: string, b: string): number {
  const shorter = Math.min(a.length, b.length)
  for (let i = 0; i < shorter; i++) {
    const x = a.charCodeAt(i)
    const y = b.charCodeAt(i)
    if (x !== y) return (isSurrogate(x) ? x + 0x10000 : x) - (isSurrogate(y) ? y + 0x10000 : y)
  }
  return a.length - b.length
}

function isSurrogate(unit: number): boolean {
  return unit >= 0xd800 && unit <= 0xdfff
}

/** Returns the elements in order, without duplicates. */
export function sortedUnique(elements: Iterable<Element>): readonly Element[] {
  const sorted = [...elements].sort(compare)
  return sorted.filter((element, i) => i === 0 || compare(sorted[i - 1]!, element) !== 0)
}

/** Returns a primitive that identifies an element in a Map or a Set. */
export function keyOf(element: Element): unknown {
  if (typeof element === 'string') return `"${element}`
  return typeof element === 'object' && element !== null ? textOf(jsonOf(element)) : element
}

/** Returns canonical JSON text, with sorted keys and no white space. Equal values have equal texts. */
export function textOf(json: Json): string {
  if (typeof json !== 'object' || json === null) return JSON.stringify(json)
  if (Array.isArray(json)) return json.every(isScalar) ? JSON.stringify(json) : `[${json.map(textOf).join(',')}]`
  const entries = Object.entries(json).sort(([a], [b]) => compareTexts(a, b))
  return `{${entries.map(([key, each]) => `${JSON.stringify(key)}:${textOf(each as Json)}`).join(',')}}`
}

function isScalar(json: Json): boolean {
  return typeof json === 'string' || typeof json === 'number'
}
