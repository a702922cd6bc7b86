// Random values for the oracle, and its own ways to copy and print them. Nothing here uses code from Coppice.
import { seeded } from '../../kit/random.mjs'

/** Returns a seeded generator of choices. */
export function randomFrom(seed) {
  const next = seeded(seed)
  const int = (n) => Math.floor(next() * n)
  return { int, chance: (p) => next() < p, pick: (list) => list[int(list.length)] }
}

const NAMES = ['a', 'b', 'c', 'n', 'id', '0', '1', '7', '10', '-1', '01', '4294967295', '', 'k3', 'k40']
const SPECIAL_NAMES = ['__proto__', 'constructor', 'hasOwnProperty', 'length', 'size', 'toJSON']
const ATOMS = [0, -0, 1, 2, 3, -1, 1.5, NaN, Infinity, 2 ** 40, '', 'a', 'b', 'é🌊', true, false, null, 5n]

export const nameFrom = (r) => (r.chance(0.08) ? r.pick(SPECIAL_NAMES) : r.pick(NAMES))
export const atomFrom = (r) => (r.chance(0.3) ? r.int(80) : r.pick(ATOMS))

export function define(object, name, value) {
  return Object.defineProperty(object, name, { value, writable: true, enumerable: true, configurable: true })
}

/** `isPortable` leaves out the values that log formats before 5 do not preserve. */
export function valueFrom(r, depth, isPortable) {
  const children = (count = r.int(4)) => Array.from({ length: count }, () => valueFrom(r, depth - 1, isPortable))
  switch (r.int(depth <= 0 ? 4 : 16)) {
    case 0:
      return r.chance(0.2) ? undefined : atomFrom(r)
    case 1:
    case 2:
    case 3:
      return atomFrom(r)
    case 4:
      return r.chance(0.5) ? new Date(r.int(2 ** 31) * 1_000) : new Set(children().map(() => atomFrom(r)))
    case 5:
      if (r.chance(0.8)) return { n: r.int(5) }
      return (r.chance(0.5) && !isPortable ? Buffer : Uint8Array).from([r.int(256), 1, 2])
    case 6:
    case 7:
    case 8:
      return r.chance(0.05) && !isPortable ? Object.assign(new Array(4), children(1)) : children()
    case 9:
    case 10:
      return new Map(children().map((each) => [atomFrom(r), each]))
    case 11:
      return new Set(children().map(() => atomFrom(r)))
    default: {
      const object = r.chance(0.1) && !isPortable ? Object.create(null) : {}
      for (const each of children()) define(object, nameFrom(r), each)
      return object
    }
  }
}

/** The sizes lie around those at which the machine changes its representation. */
export function stateFrom(r, isPortable) {
  const element = (i) => (i % 3 === 0 ? { n: i % 7 } : i)
  const state = { list: [{ n: 1 }, { n: 2 }, 3], map: new Map([['a', { n: 4 }]]), set: new Set([1, 'a']) }
  for (const name of ['a', 'b', 'c']) state[name] = valueFrom(r, name === 'a' ? 3 : 2, isPortable)
  if (r.chance(0.004)) state.list = Array.from({ length: 509 + r.int(12) }, (_, i) => element(i))
  if (r.chance(0.015))
    state.id = Object.fromEntries(
      Array.from({ length: 62 + r.int(8) }, (_, i) => [i % 2 ? `k${i}` : 70 - i, element(i)]),
    )
  if (r.chance(0.003)) state.map = new Map(Array.from({ length: 200 }, (_, i) => [i, element(i)]))
  return state
}

export function kindOf(value) {
  if (typeof value !== 'object' || value === null) return 'primitive'
  if (Array.isArray(value)) return 'array'
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === null) return 'object'
  if (value instanceof Map) return 'map'
  if (value instanceof Set) return 'set'
  if (value instanceof Date) return 'date'
  return value instanceof Uint8Array ? 'bytes' : 'instance'
}

export class NotData extends Error {}

/** Copies a tree of data. */
export function copyTree(value) {
  if (typeof value !== 'object' || value === null) return value
  const kind = kindOf(value)
  if (kind === 'array') return value.map(copyTree)
  if (kind === 'set') return new Set(value)
  if (kind === 'date') return new Date(value.getTime())
  if (kind === 'bytes') return Buffer.isBuffer(value) ? Buffer.from(value) : new Uint8Array(value)
  if (kind === 'map') {
    const map = new Map()
    value.forEach((each, key) => map.set(key, copyTree(each)))
    return map
  }
  const object = Object.getPrototypeOf(value) === null ? Object.assign(Object.create(null), value) : { ...value }
  for (const name in object) if (typeof object[name] === 'object') object[name] = copyTree(object[name])
  return object
}

/**
 * Applies the documented rule for the end of a command: the state becomes a tree of data. Throws NotData if it cannot.
 * With `isMessage`, the copy is what arrives in a result or a payload, where Buffers, holes and null prototypes are lost.
 * With the Set `seen`, an object that occurs twice is not data either.
 */
export function treeOf(root, isMessage = false, seen = undefined) {
  const ancestors = []
  const key = (each) => {
    if (each === undefined || kindOf(each) !== 'primitive') throw new NotData()
    return child(each)
  }
  const child = (value) => {
    if (typeof value === 'function' || typeof value === 'symbol') throw new NotData()
    if (typeof value !== 'object' || value === null) return value
    if (ancestors.includes(value) || seen?.has(value)) throw new NotData()
    if (kindOf(value) !== 'date') seen?.add(value)
    ancestors.push(value)
    const copy = copyOf(value, kindOf(value))
    ancestors.pop()
    return copy
  }
  const copyOf = (value, kind) => {
    if (kind === 'instance') throw new NotData()
    if (kind === 'object') {
      const object = isMessage || Object.getPrototypeOf(value) !== null ? {} : Object.create(null)
      for (const name of Object.keys(value)) {
        if (name === '__proto__') define(object, name, child(value[name]))
        else object[name] = child(value[name])
      }
      return object
    }
    if (kind === 'bytes') return isMessage ? new Uint8Array(value) : copyTree(value)
    if (!isMessage && /\D/.test(Object.keys(value).at(-1) ?? '')) throw new NotData()
    if (kind === 'date') return copyTree(value)
    if (kind === 'array') return isMessage ? Array.from(value, child) : value.map(child)
    const copy = kind === 'map' ? new Map() : new Set()
    value.forEach((each, name) => (kind === 'map' ? copy.set(key(name), child(each)) : copy.add(key(each))))
    return copy
  }
  return child(root)
}

/** Prints everything that distinguishes two values, down to `depth`. */
export function print(value, depth = Infinity) {
  if (typeof value === 'string') return `s${value}`
  if (typeof value === 'number') return Object.is(value, -0) ? '-0' : `n${value}`
  if (typeof value === 'function') return 'function'
  const kind = kindOf(value)
  if (kind === 'primitive') return `${(typeof value)[0]}${String(value)}`
  if (kind === 'date') return `date ${value.getTime()}`
  if (kind === 'bytes') return `${Buffer.isBuffer(value) ? 'buffer' : 'bytes'} ${value.join()}`
  if (depth === 0) return kind
  let text = kind
  if (kind === 'array') {
    const { length } = value
    text += `${length}(`
    for (let i = 0; i < length; i++) {
      const each = value[i]
      text += each === undefined && !(i in value) ? ',' : `${print(each, depth - 1)},`
    }
  } else if (kind === 'map' || kind === 'set') {
    text += '('
    for (const [key, each] of value.entries()) text += `${print(key, depth - 1)}=${print(each, depth - 1)},`
  } else {
    text = Object.getPrototypeOf(value) === null ? 'bare(' : '('
    for (const name of Object.keys(value)) text += `${name}:${print(value[name], depth - 1)},`
  }
  return `${text})`
}
