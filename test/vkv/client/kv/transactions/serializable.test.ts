// Random transactions with gets, ranges and counts, compared with a map on which they run one after another.
import { expect, test } from 'vitest'
import { Db, DELETE, type Transaction } from '@coppice/vkv/core'
import { rounds } from '../../../../kit/rounds.mjs'
import fc from '../../../../kit/seeded-fast-check.ts'
import { World } from '../../../support/memory-clerk.ts'

const key = fc.constantFrom('a', 'a/1', 'a/2', 'b', 'b/1', 'c')
const span = fc.record(
  { prefix: fc.constantFrom('', 'a', 'b/'), start: key, after: key, end: key, through: key },
  { requiredKeys: [] },
)
const someBounds = fc.oneof(span, fc.constant({}), fc.record({ prefix: fc.constantFrom('a', 'b') }))
const step = fc.oneof(
  fc.record({ kind: fc.constantFrom('get', 'put', 'delete', 'update'), key }),
  fc.record({ kind: fc.constant('count'), span: someBounds }),
  fc.record({
    kind: fc.constant('range'),
    span: someBounds,
    limit: fc.constantFrom(1, 2, Infinity),
    pageSize: fc.constantFrom(1, 2, 100),
    reverse: fc.boolean(),
  }),
)
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never
/** The steps of a group are started together. */
type Program = readonly (readonly Step[])[]
const program = fc.array(fc.array(step, { minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 4 })
type State = ReadonlyMap<string, string>

const updated = (value: string | undefined, id: string) => (value?.endsWith('+') ? DELETE : `${value ?? id}+`)

function onStore(t: Transaction, step: Step, id: string): unknown {
  switch (step.kind) {
    case 'get':
      return t.get(step.key)
    case 'put':
      return t.put(step.key, id)
    case 'delete':
      return t.delete(step.key)
    case 'update':
      return t.update(step.key, (value) => updated(value, id))
    case 'count':
      return t.count(step.span)
    case 'range':
      return t.range({ ...step.span, limit: step.limit, pageSize: step.pageSize, reverse: step.reverse }).toArray()
  }
}

function onMap(map: Map<string, string>, step: Step, id: string): unknown {
  if ('span' in step) {
    const { prefix = '', start = '', after = '', end = '~', through = '~' }: Record<string, string> = step.span
    const keys = [...map.keys()]
      .filter((k) => k.startsWith(prefix) && k >= start && k > after && k < end && k <= through)
      .sort()
    if (step.kind === 'count') return keys.length
    return (step.reverse ? keys.reverse() : keys).slice(0, step.limit).map((k) => ({ key: k, value: map.get(k) }))
  }
  if (step.kind === 'get') return map.get(step.key)
  const next = step.kind === 'put' ? id : step.kind === 'delete' ? DELETE : updated(map.get(step.key), id)
  if (next === DELETE) map.delete(step.key)
  else map.set(step.key, next)
  return step.kind === 'update' ? map.get(step.key) : undefined
}

function replay(before: State, groups: Program, id: string): { readonly after: State; readonly seen: string[] } {
  const after = new Map(before)
  return { after, seen: groups.map((group) => JSON.stringify(group.map((each) => onMap(after, each, id)))) }
}

/** A put or a delete must not overtake an update of its key. */
const isAllowed = (groups: Program): boolean =>
  groups.every(([first, second]) => first!.kind !== 'update' || (second?.kind !== 'put' && second?.kind !== 'delete'))

test.each([
  ['with', undefined],
  ['without', 0],
])('%s a key history, transactions are serializable, and every run sees a state that existed', async (_n, history) => {
  const programs = fc.array(program.filter(isAllowed), { minLength: 6, maxLength: 10 })
  const property = fc.asyncProperty(fc.nat(), programs, async (seed, all) => {
    const world = new World(seed, [], history)
    const stores = [1, 2, 3].map(
      () => new Db(Object.assign(world.client(), { isExact: seed % 2 === 0 }), world.ports).kv,
    )
    const runs = all.map((): string[][] => [])
    const run = async (groups: Program, i: number): Promise<void> => {
      await new Promise<void>((resolve) => world.after(world.random() * 200, resolve))
      const kv = stores[i % 3]!
      await kv.prefix('data/').transact(async (t) => {
        const seen: string[] = []
        runs[i]!.push(seen)
        for (const group of groups)
          seen.push(JSON.stringify(await Promise.all(group.map((s) => onStore(t, s, `${i}`)))))
        t.in(kv).put(`done/${i}`, '')
      })
    }
    await world.run(Promise.all(all.map(run)))

    const commits = await world.run(stores[0]!.prefix('done/').range().toArray())
    const states: State[] = [new Map()]
    for (const { key: id } of commits.sort((a, b) => a.version - b.version)) {
      const { after, seen } = replay(states.at(-1)!, all[Number(id)]!, id)
      expect(runs[Number(id)]!.at(-1)).toEqual(seen)
      states.push(after)
    }
    const stored = await world.run(stores[0]!.prefix('data/').range().toArray())
    expect([commits.length, new Map(stored.map((entry) => [entry.key, entry.value]))]).toEqual([
      all.length,
      states.at(-1),
    ])
    for (const [i, groups] of all.entries())
      for (const seen of runs[i]!)
        expect(states.map((state) => replay(state, groups, `${i}`).seen.slice(0, seen.length))).toContainEqual(seen)
  })
  await fc.assert(property, { numRuns: rounds(60, 3_000) })
})
