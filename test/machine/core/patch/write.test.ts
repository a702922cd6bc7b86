// Commands that rearrange containers near the sizes at which their representation changes. Plain JavaScript is the
// oracle of the primary, and the primary is that of a backup that has only the patches.
import { command, query } from '@coppice/machine'
import { SeededRandom } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { rounds } from '../../../kit/index.mjs'
import { newPair } from '../../support/pair.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const LONG = '\ufeff😀a'.repeat(80)
const KEYS = [0, -0, NaN, 1n, null, true, '', '0', '7', '07', 'constructor', '4294967295', 'k1', 'k2']
const LEAVES = [...KEYS, undefined, Infinity, 0.1, LONG, LONG.replace('😀', '😁'), `${LONG}😀`, LONG.slice(1)]

const isContainer = (value: Any): boolean => typeof value === 'object' && value !== null
const entriesOf = (of: Any): Any[] => (of instanceof Map || of instanceof Set ? [...of.entries()] : Object.entries(of))

/** Shows the order of keys, holes, and the sign of zero. */
function print(value: Any): string {
  if (!isContainer(value)) return Object.is(value, -0) ? '-0' : `${typeof value} ${value}`
  const entries = entriesOf(value).map((entry) => entry.map(print).join('='))
  return `${Object.prototype.toString.call(value)}${value.length}(${entries.join()})`
}

/** Returns a container of the same kind with other entries. An array gets their values. */
function rebuilt(like: Any, entries: Any[]): Any {
  if (Array.isArray(like)) return entries.map(([, value]) => value)
  if (like instanceof Set) return new Set(entries.map(([key]) => key))
  return like instanceof Map ? new Map(entries) : Object.fromEntries(entries)
}

function treeOf(value: Any): Any {
  if (Array.isArray(value)) return value.map(treeOf)
  return isContainer(value) ? rebuilt(value, entriesOf(value).map(treeOf)) : value
}

function initial(): Any {
  const entries = (length: number) =>
    Array.from({ length }, (_, i) => [i % 2 ? `k${i}` : 99 - i, i % 9 ? i % 3 : { tags: new Set([i]) }])
  return [
    rebuilt([], entries(513)),
    rebuilt([], entries(9)),
    ...[{}, new Map(), new Set()].map((like) => rebuilt(like, entries(65))),
  ]
}

function rearrange(state: Any[], seed: number): void {
  const random = new SeededRandom(seed)
  const int = (below: number): number => Math.floor(random.next() * below)
  const pick = <T>(from: readonly T[]): T => from[int(from.length)]!
  const rowOf = (container: Any): Any => pick(entriesOf(container).filter(([, value]) => isContainer(value)))?.[1]
  let row: Any = {}
  for (let steps = 1 + int(8); steps > 0; steps--) {
    const [at, other] = [int(state.length), int(state.length)]
    const c = state[at]
    const value = pick([row, row, { ...row }, pick(LEAVES)])
    const key = pick([pick(KEYS), pick(entriesOf(c))?.[0] ?? 0])
    const index = int(c.length + 3)
    const remove = () => (c.delete ? c.delete(key) : delete c[key])
    const put = () => (c.add ? c.add(key) : c.set ? c.set(key, value) : (c[key] = value))
    const ofArray = [
      () => c.push(value),
      () => c.unshift(value),
      () => c.shift(),
      () => c.pop(),
      () => c.splice(index, int(3), value),
      () => c.reverse(),
      () => c.sort((a: Any, b: Any) => (typeof a).length - (typeof b).length || +isContainer(a) - +isContainer(b)),
      () => c.copyWithin(index, 0, 3),
      () => (c[index] = value),
      () => delete c[index],
    ]
    const ofAny = [
      () => (row = rowOf(c) ?? row),
      () => (row = rowOf(c) ?? row).tags?.add(key),
      () => (row[pick(['a', '1', '0'])] = pick(LEAVES)),
      () => ([state[at], state[other]] = [state[other], c]),
      () =>
        (state[at] = rebuilt(
          c,
          entriesOf(c).filter(([, each]) => each !== row),
        )),
      () => (state[at] = rebuilt(c, entriesOf(c).reverse())),
    ]
    pick(pick([ofAny, Array.isArray(c) ? ofArray : [remove, put, put, () => (remove(), put())]]))()
  }
}

test('a backup has the state of plain JavaScript after moves, aliases, reorderings and throws', () => {
  const anything = { '~standard': { validate: (value: Any) => ({ value }) } } as Any
  const run = command(anything, (state: Any, seed: Any) => {
    rearrange(state, seed)
    if (seed % 8 === 0) throw new Error('halfway')
  })
  const definition: Any = {
    name: 'app',
    version: 1,
    initial,
    aliases: 'copy',
    commands: { run },
    queries: { all: query(print) },
  }
  for (let round = 0; round < rounds(4, 40); round++) {
    const { call, ask } = newPair([definition], { maxDrafts: round % 2 ? 3 : 1_000 })
    let plain = initial()
    for (let seed = 40 * round; seed < 40 * (round + 1); seed++) {
      expect(call('run', seed).message).toBe(seed % 8 === 0 ? 'halfway' : undefined)
      if (seed % 8 !== 0) rearrange(plain, seed)
      plain = treeOf(plain)
      expect(ask('all'), `seed ${seed}`).toBe(print(plain))
    }
  }
})
