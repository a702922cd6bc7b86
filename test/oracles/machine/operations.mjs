// The steps that generated commands consist of. Each is ordinary JavaScript, and runs unchanged on plain data and on a
// machine's state. A step gets its target `t` and the running program `p` (see program.mjs).
import lodash from 'lodash'
import { define, kindOf, print } from './values.mjs'

const rank = (value) => print(value, 1)
const byRank = (a, b) => (rank(a) < rank(b) ? -1 : rank(a) > rank(b) ? 1 : 0)
const isOpen = (t) => ['object', 'primitive'].includes(kindOf(t.id))
const copies = (t) => new t.constructor(t)

/** Iterates while changing the collection. The limit ends loops that would add entries forever. */
function whileIterating(iterator, p, change) {
  const seen = []
  for (const each of iterator) {
    if (seen.push(each) > 12) break
    if (p.r.chance(0.4)) change(each)
  }
  return [seen, iterator.next().done]
}

const ANY_READS = [
  (t) => structuredClone(t),
  (t) => lodash.cloneDeep(t),
  (t) => lodash.clone(t),
  (t, p) => [lodash.isEqual(t, p.value()), lodash.isEqual(t, structuredClone(t))],
  (t) => [lodash.isEmpty(t), lodash.size(t), lodash.isPlainObject(t), Object.prototype.toString.call(t)],
  (t) => JSON.stringify(t, (_, each) => (typeof each === 'bigint' ? 'bigint' : each)),
  (t, p) => [t === p.held(), Object.is(t, p.target()), new Set([t, p.held()]).size, new WeakSet([t]).has(p.held())],
  (t) => [Object.keys(t), Object.values(t), Object.entries(t), Reflect.ownKeys(t), { ...t }],
  (t, p) => [p.name() in t, Object.hasOwn(t, p.name()), p.isFrozen || Object.getOwnPropertyDescriptor(t, p.name())],
  (t) => {
    const names = []
    for (const name in t) names.push(name)
    return names
  },
]

const CALLBACK_METHODS = ['map', 'filter', 'find', 'findIndex', 'findLast', 'findLastIndex', 'some', 'every', 'flatMap']

export const READS = {
  object: [
    ...ANY_READS,
    (t, p) => p.own(t, p.name()),
    (t, p) => typeof t[p.name()],
    ({ a, n = 5, ...rest }) => [a, n, rest],
    (t) => Object.fromEntries(Object.entries(t).reverse()),
    (t, p) => [
      Object.getPrototypeOf(t) === null,
      t instanceof Object,
      p.isFrozen || Object.getOwnPropertyDescriptors(t),
    ],
    (t, p) => [lodash.pick(t, ['a', 'n']), lodash.omit(t, ['b']), lodash.mapValues(t, () => p.value())],
    (t, p) => {
      const heir = Object.create(t)
      if (!p.isFrozen) heir.n = 'own'
      return [heir.n, heir.a, Object.keys(heir)]
    },
  ],
  array: [
    ...ANY_READS,
    (t, p) => [t[p.index(t)], t.at(p.index(t)), t.length],
    (t, p) => t.slice(p.index(t), p.index(t)),
    (t, p) => [[].concat(t, p.value()), t.concat(p.value()), t.flat()],
    (t, p) => [t.indexOf(p.held()), t.lastIndexOf(p.held()), t.includes(p.held())],
    (t, p) => t[p.r.pick(CALLBACK_METHODS)]((each, i, all) => all === t && i % 2 === 0 && each),
    (t, p) => t[p.r.pick(['reduce', 'reduceRight'])]((first, each) => first ?? each),
    (t, p) => [t.toSorted(byRank), t.toReversed(), t.toSpliced(p.index(t), 1, p.value())],
    (t, p) => t.with(p.index(t), p.value()),
    (t) => [[...t], [...t.keys()], [...t.entries()], Array.from(t.values()), new Set(t).size],
    ([first, , third, ...rest]) => [first, third, rest],
    (t) => t.filter((each) => kindOf(each) === 'primitive').join('-'),
    (t, p) => [lodash.sortBy(t, rank), lodash.uniq(t), lodash.groupBy(t, kindOf), lodash.without(t, p.held())],
    (t) => [Map.groupBy(t, kindOf), t.values().toArray()],
  ],
  map: [
    ...ANY_READS,
    (t, p) => t.get(p.key(t)),
    (t, p) => [t.has(p.key(t)), t.size, copies(t), new Map(t)],
    (t) => [[...t], [...t.keys()], [...t.values()], t.entries().next(), t.values().toArray()],
    (t) => {
      const seen = []
      t.forEach((value, key, map) => seen.push(value, key, map === t))
      return seen
    },
  ],
  set: [
    ...ANY_READS,
    (t, p) => [t.has(p.key(t)), t.size, copies(t), [...t], [...t.entries()], [...t.keys()], lodash.toArray(t)],
    (t, p) => {
      const methods = ['union', 'intersection', 'difference', 'symmetricDifference']
      const name = p.r.pick([...methods, 'isSubsetOf', 'isSupersetOf', 'isDisjointFrom'])
      const other = p.target('set') ?? new Set([1, 2])
      return [t[name](other), new Set([1, 'a', 9])[name](t)]
    },
    (t) => {
      const seen = []
      t.forEach((value, again, set) => seen.push(value, again, set === t))
      return seen
    },
  ],
  date: [(t) => [+t, t.toISOString(), t.getUTCDay(), new Date(t)], (t) => [structuredClone(t), lodash.cloneDeep(t)]],
  bytes: [(t) => [t.toString('hex'), t.length, t.at(-1)], (t) => [Uint8Array.from(t), structuredClone(t).length]],
}

export const WRITES = {
  object: [
    (t, p) => (t[p.assignable(t)] = p.value()),
    (t, p) => (t[p.assignable(t)] = p.value()),
    (t, p) => (t[p.assignable(t)] ??= p.value()),
    (t) => (t.n = typeof t.n === 'number' ? t.n + 1 : 0),
    (t, p) => delete t[p.r.chance(0.5) ? p.name() : p.r.pick(Object.keys(t))],
    (t, p) => define(t, p.name(), p.value()),
    (t, p) => Object.assign(t, { a: p.value(), 7: p.value() }),
    (t) => ([t.a, t.b] = [t.b, t.a]),
    (t, p) => (t.c = { ...t, c: p.value() }),
    (t, p) => {
      const name = p.r.pick(['a', 'n', 'list', 'map', 'id', 'k3'])
      const moved = t[name]
      delete t[name]
      return (t[p.r.chance(0.5) ? name : 'b'] = moved)
    },
    (t, p) => Array.isArray(t.list) && (t.list = t.list.filter((each) => each !== p.held())),
    (t, p) =>
      p.isFrozen ||
      !isOpen(t) || [lodash.set(t, 'id.k3', p.r.int(9)), lodash.unset(t, 'id.n'), lodash.defaults(t, { b: 1 })],
    (t, p) => p.isFrozen || !isOpen(t) || lodash.merge(t, { id: { n: p.r.int(9) } }),
  ],
  array: [
    (t, p) => t.push(p.value(), ...(p.r.chance(0.3) ? [p.value()] : [])),
    (t) => t.pop(),
    (t) => t.shift(),
    (t) => t.push(t.shift()),
    (t, p) => t.unshift(p.value()),
    (t, p) => t.splice(...[p.index(t), p.r.int(3), p.value(), p.value()].slice(0, p.r.int(5))),
    (t, p) => (t[Math.abs(p.index(t))] = p.value()),
    (t, p) => delete t[p.index(t)],
    (t, p) => (t.length = t.length + p.r.int(5) - 3),
    (t) => t.sort(byRank),
    (t) => t.reverse(),
    (t, p) => t.fill(p.value(), -2),
    (t, p) => t.copyWithin(p.index(t), -2),
    (t, p) => Array.prototype[p.r.pick(['push', 'pop', 'shift', 'unshift'])].call(t, p.value()),
    (t, p) => lodash.pull(t, p.held()),
    (t) => lodash.remove(t, (_, i) => i % 97 === 1),
    (t) => t.forEach((each) => kindOf(each) === 'object' && (each.b = 1)),
    (t, p) => whileIterating(t.values(), p, () => (p.r.chance(0.5) ? t.shift() : t.push(1))),
  ],
  map: [
    (t, p) => t.set(p.key(t), p.value()),
    (t, p) => t.set(p.key(t), p.value()).size,
    (t, p) => t.delete(p.key(t)),
    (t, p) => p.r.chance(0.3) && t.clear(),
    (t, p) => {
      const key = p.key(t)
      const value = t.get(key)
      t.delete(key)
      return t.set(key, value)
    },
    (t) => t.delete(t.keys().next().value),
    (t, p) => t.getOrInsert(p.key(t), p.value()),
    (t, p) => whileIterating(t.entries(), p, () => p.r.pick(WRITES.map.slice(0, 6))(t, p)),
  ],
  set: [
    (t, p) => t.add(p.key(t)),
    (t, p) => t.delete(p.key(t)),
    (t, p) => p.r.chance(0.3) && t.clear(),
    (t, p) => whileIterating(t.values(), p, () => p.r.pick(WRITES.set.slice(0, 3))(t, p)),
  ],
  date: [(t, p) => t.setTime(p.r.int(1e9)), (t) => t.setUTCDate(t.getUTCDate() + 1)],
  bytes: [(t, p) => (t[0] = p.r.int(256)), (t) => t.reverse()],
}

class Account {
  balance = 0
}

/** Steps that a machine may reject. It must then name the cause and change nothing. */
export const UNSUPPORTED = [
  (t) => Object.freeze(t),
  (t) => Object.defineProperty(t, 'hidden', { get: () => 1, configurable: true }),
  (t) => Object.setPrototypeOf(t, Account.prototype),
  (t) => (t.__proto__ = { polluted: true }),
  (t) => (t[Symbol.for('key')] = 1),
  (t) => t.map instanceof Map && lodash.set(t, 'map.key', 1),
  (t) => (t.named = Object.assign([1], { total: 1 })),
  (t) => (t.named = new Account()),
  (t) => (t.named = () => 1),
  (t) => (t.named = new Map([[{}, 1]])),
  (t) => (t.named = new (class Counts extends Map {})()),
  (t) => (t.named = { get total() { return 1 } }), // prettier-ignore
]
