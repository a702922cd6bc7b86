// Merges in the store: what becomes of each edit, all of a request or nothing, and the same answer
// for its repetitions.
import { parseType, record, counter, set, ruleFor, textOf, type MergeAnswer, type MergeEdit } from '@coppice/mergeable'
import { Db, textKv, type Kv, type Mergeable } from '@coppice/vkv/core'
import { recordsAt } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import { edited } from '../../../../mergeable/support/random-edits.ts'
import { World } from '../../../support/memory-clerk.ts'
import { seeded } from '../../../../kit/random.mjs'

function started(own: readonly Mergeable[] = [], seed = 1) {
  const world = new World(seed, own)
  const kv = textKv(world.client(), world.ports)
  const run = <T>(work: (kv: Kv) => Promise<T>): Promise<T> => world.run(work(kv))
  const merge = (edits: readonly MergeEdit[], options = {}) => run((all) => all.merge(edits, options))
  return { world, run, merge }
}

const CREATED = { version: 0 }
const counted = (key: string, lca: MergeEdit['lca'], value: number, more = {}): MergeEdit => ({
  key,
  type: 'counter',
  lca,
  incoming: { value: String(value) },
  ...more,
})
const versionOf = (answer: MergeAnswer | undefined): number =>
  answer !== undefined && 'ok' in answer ? answer.version : -1

test('a merge adds up both sides of a counter', async () => {
  const { run, merge } = started()
  const [made] = await merge([counted('n', CREATED, 10)])
  expect(made).toEqual({ ok: true, version: versionOf(made) })
  const lca = { version: versionOf(made) }
  const [mine] = await merge([counted('n', lca, 15)])
  expect(mine).toEqual({ ok: true, version: versionOf(mine) })
  const [theirs] = await merge([counted('n', lca, 9)])
  expect(theirs).toEqual({ ok: true, version: versionOf(theirs), value: '14' })
  expect(await run((kv) => kv.get('n'))).toBe('14')
  const stored = { type: 'counter', typeVersion: 1, version: versionOf(theirs), value: '14' }
  expect(await run((kv) => kv.getMergeable('n'))).toEqual(stored)
  expect(await run((kv) => kv.getMergeable('nobody'))).toBeUndefined()
})

test('an impossible merge gets an answer, and none of its request is applied', async () => {
  const { run, merge } = started()
  await run((kv) => kv.put('plain', '1'))
  const [made] = await merge([counted('n', CREATED, Number.MAX_SAFE_INTEGER)])
  const lca = { version: versionOf(made) }
  const good = counted('other', CREATED, 1)
  const answerTo = async (bad: MergeEdit) => {
    const [first, second] = await merge([good, bad])
    expect(first).toEqual({ held: true })
    return second
  }
  expect(await answerTo(counted('plain', CREATED, 1))).toEqual({ typeMismatch: null })
  expect(await answerTo({ ...counted('n', lca, 1), type: 'set' })).toEqual({
    typeMismatch: { type: 'counter', typeVersion: 1 },
  })
  expect(await answerTo(counted('n', lca, 1, { typeVersion: 2 }))).toHaveProperty('typeMismatch')
  expect(await answerTo(counted('gone', lca, 1))).toEqual({ deleted: true })
  expect(await answerTo(counted('n', { version: lca.version + 100 }, 1))).toEqual({ needLca: true })
  expect(await answerTo(counted('n', { value: '1' }, 9))).toMatchObject({ conflict: { code: 'OVERFLOW' } })
  expect(await answerTo(counted('n', lca, 1, { ifVersion: 0 }))).toEqual({ changed: lca.version })
  for (const value of ['{', '"a"', '[', `${'['.repeat(99_999)}`, '1.5']) {
    const answer = await answerTo({ ...counted('n', lca, 1), incoming: { value } })
    expect(Object.keys(answer!)).toEqual([value.length > 999 ? 'tooLarge' : 'conflict'])
  }
  expect(await run((kv) => kv.get('other'))).toBeUndefined()
})

test('a deletion wins over a merge, even if the key was created again', async () => {
  const { run, merge } = started()
  const [made] = await merge([counted('n', CREATED, 1)])
  const lca = { version: versionOf(made) }
  await run((kv) => kv.delete('n'))
  expect(await merge([counted('n', lca, 2)])).toEqual([{ deleted: true }])
  await merge([counted('n', CREATED, 7)])
  expect(await merge([counted('n', lca, 2)])).toEqual([{ deleted: true }])
  await run((kv) => kv.delete('n'))
  await run((kv) => kv.put('n', 'an ordinary value'))
})

test('an ordinary write over a mergeable value is refused', async () => {
  const { run, merge } = started()
  await merge([counted('n', CREATED, 1)])
  const refused = { code: 'CONFLICT', outcome: 'not-applied' }
  await expect(run((kv) => kv.put('n', '2'))).rejects.toMatchObject(refused)
  await expect(run((kv) => kv.put('n', '2', { ttl: '1s' }))).rejects.toMatchObject(refused)
  await expect(run((kv) => kv.condPut('n', '1', '2'))).rejects.toMatchObject(refused)
  await expect(run((kv) => kv.update('n', () => '2'))).rejects.toMatchObject(refused)
  await expect(run((kv) => kv.txn().put('m', '1').put('n', '2').commit())).rejects.toMatchObject(refused)
  expect(await run((kv) => kv.getMany(['m', 'n']))).toEqual([undefined, '1'])
  await expect(run((kv) => kv.getMergeable('n'))).resolves.toMatchObject({ value: '1' })
  await run((kv) => kv.txn().delete('n').commit())
  await run((kv) => kv.put('n', '2'))
  await expect(run((kv) => kv.getMergeable('n'))).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('a merge that any client repeats under its idempotency key is applied once', async () => {
  const { world, merge } = started()
  const [made] = await merge([counted('n', CREATED, 1)])
  const lca = { version: versionOf(made) }
  await merge([counted('n', lca, 5)])
  const request = [counted('n', lca, 3), counted('m', CREATED, 1)]
  const first = await merge(request, { idempotencyKey: 'copy 1, sync 7' })
  expect(first[0]).toMatchObject({ ok: true, value: '7' })
  const other = textKv(world.client(), world.ports)
  const again = () => world.run(other.merge(request, { idempotencyKey: 'copy 1, sync 7' }))
  expect(await again()).toEqual(first)
  await merge([counted('n', { value: '0' }, 90)])
  expect(await again()).toEqual(first)
  await expect(merge([counted('n', lca, 4)], { idempotencyKey: 'copy 1, sync 7' })).rejects.toMatchObject({
    code: 'IDEMPOTENCY_CONFLICT',
  })
})

test('a merged value that is too long for the reply is read separately', async () => {
  const { merge } = started()
  const elements = Array.from({ length: 20_000 }, (_, i) => i)
  const edit = (lca: MergeEdit['lca'], value: unknown[]) => ({
    key: 's',
    type: 'set',
    lca,
    incoming: { value: JSON.stringify(value) },
  })
  const [made] = await merge([edit(CREATED, elements)])
  const lca = { version: versionOf(made) }
  await merge([edit(lca, [...elements, 'mine'])])
  const [answer] = await merge([edit(lca, [...elements, 'theirs'])])
  expect(answer).toMatchObject({ ok: true, value: JSON.stringify([...elements, 'mine', 'theirs']) })
})

test('a rule refuses with its own message, and stays with the key', async () => {
  const trip = record({ cost: counter(), tags: set() })
  const budget = ruleFor(trip, 'budget', ({ value }) => (value.cost > 100 ? `over budget: ${value.cost}` : undefined))
  const broken = ruleFor(trip, 'broken', () => {
    throw new TypeError('whatever this platform says')
  })
  const { run, merge } = started([budget, broken])
  const costs = (cost: number, lca: MergeEdit['lca'], accept?: string) => ({
    key: 'trip',
    type: trip.name,
    accept,
    lca,
    incoming: { value: textOf(trip.toJson([cost, []])) },
  })
  const [made] = await merge([costs(60, CREATED, 'budget')])
  const lca = { version: versionOf(made) }
  await merge([costs(90, lca, 'budget')])
  expect(await merge([costs(80, lca)])).toEqual([{ refused: 'over budget: 110' }])
  expect(await merge([costs(70, lca)])).toMatchObject([{ ok: true }])
  expect(await merge([costs(70, lca, 'broken')])).toMatchObject([
    { conflict: { message: 'the type or the rule has failed' } },
  ])
  await expect(merge([costs(1, lca, 'capacity')])).rejects.toThrow('the servers of this group have no rule capacity')
  await expect(merge([{ ...costs(1, lca), type: 'bag' }])).rejects.toThrow('there is no type bag')
  expect(await run((kv) => kv.get('trip'))).toBe('{"cost":100,"tags":[]}')
})

test.each([
  ['vkv/13', undefined],
  ['vkv/14', 'small'],
])('the key history of %s has the rule %s for a deleted key', async (format, accept) => {
  const { world, run, merge } = started([ruleFor(counter(), 'small', () => undefined)])
  // A downgrade from vkv/13 must find only the kinds of records that 0.11.0 reads.
  const { machine } = world.driven
  machine.use(machine.versions.findLast((version) => version.startsWith(format))!)
  const [made] = await merge([counted('n', CREATED, 1, { accept: 'small' })])
  await run((kv) => kv.delete('n'))
  const db = new Db(world.client() as never, world.ports)
  const records = await world.run(
    Array.fromAsync(recordsAt(db, versionOf(made), { prefix: new Uint8Array(), rules: true })),
  )
  expect(records.flat().map(({ mergeable }) => [mergeable?.type, mergeable?.accept])).toEqual([['counter', accept]])
})

test('the merge history stays short, and only the log shortens it', async () => {
  const { world, run, merge } = started()
  const { past } = world.driven.machine.history
  const versions: number[] = []
  for (let i = 0; i < 30; i++)
    versions.push(versionOf((await merge([counted('n', { version: versions.at(-1) ?? 0 }, i)]))[0]))
  // Each key also has one record with its stamps.
  expect(past.count).toBe(16 + 1)
  expect(await merge([counted('n', { version: versions.at(-18)! }, 0)])).toEqual([{ needLca: true }])
  expect(await merge([counted('n', { version: versions.at(-16)! }, 15)])).toMatchObject([{ ok: true }])
  // Others write for a while.
  world.driven.index += 10_000
  expect(await merge([counted('n', { version: versions.at(-1)! }, 0)])).toEqual([{ needLca: true }])
  await merge([counted('other', CREATED, 1)])
  expect(past.count).toBe(2)
  await run((kv) => kv.delete('n'))
  expect(past.count).toBe(1)
})

test('the merge of a long value is reported as a difference, also after other kinds of writes', async () => {
  const world = new World(1, [])
  const clerk = world.client()
  const replies: number[] = []
  const submit = clerk.submit.bind(clerk)
  clerk.submit = async (...call) => {
    const reply = await submit(...call)
    replies.push(reply.length)
    return reply
  }
  const kv = textKv(clerk, world.ports)
  const elements = Array.from({ length: 1_000 }, (_, i) => 10_000 + i)
  const merge = (version: number, value: string) =>
    world.run(kv.merge([{ key: 's', type: 'set', lca: { version }, incoming: { value } }]))
  const version = versionOf((await merge(0, JSON.stringify(elements)))[0])
  await merge(version, JSON.stringify([1, ...elements]))
  const both = JSON.stringify([1, 2, ...elements])
  expect(await merge(version, JSON.stringify([2, ...elements]))).toMatchObject([{ ok: true, value: both }])
  expect(replies.at(-1)).toBeLessThan(200)
  expect(await merge(version, JSON.stringify([2, ...elements], undefined, 1))).toMatchObject([{ value: both }])
})

/** The rules as they are written down, with all versions of a key kept for ever. */
class Model {
  readonly versions = new Map<string, Map<number, string>>()
  readonly #now = new Map<string, number>()

  present(key: string): string | undefined {
    return this.versions.get(key)?.get(this.#now.get(key) ?? -1)
  }

  merged(key: string, name: string, lca: number, incoming: string, version: number): string {
    const type = parseType(name)
    const known = this.versions.get(key) ?? new Map<number, string>()
    const [l, c, i] = [known.get(lca), this.present(key), incoming].map((text) =>
      text === undefined ? type.empty : type.fromJson(JSON.parse(text)),
    )
    const value = known.size === 0 ? incoming : textOf(type.toJson(type.merge(l, c, i)))
    this.versions.set(key, known.set(version, value))
    this.#now.set(key, version)
    return value
  }
}

test.each(['record{a:counter,b:set}', 'listOf<counter>', 'map<orset>', 'mvreg', 'queue', 'text'])(
  'many copies of %s merge by the rules, also across a snapshot',
  async (name) => {
    const type = parseType(name)
    const random = seeded(11)
    const { world, merge } = started()
    const model = new Model()
    const copies = Array.from({ length: 5 }, () => ({ version: 0, value: type.empty }))
    for (let round = 0; round < 150; round++) {
      const copy = copies[Math.floor(random() * copies.length)]!
      const value = edited(type, random, copy.value)
      const incoming = textOf(type.toJson(value))
      const ancestor = model.versions.get('k')?.get(copy.version)
      let [answer] = await merge([
        { key: 'k', type: name, lca: { version: copy.version }, incoming: { value: incoming } },
      ])
      if ('needLca' in answer!) {
        const request = { key: 'k', type: name, lca: { value: ancestor! }, incoming: { value: incoming } }
        ;[answer] = await merge([request])
      }
      if ('conflict' in answer!) continue
      const version = versionOf(answer)
      const before = model.present('k')
      const wanted = incoming === ancestor ? before! : model.merged('k', name, copy.version, incoming, version)
      const found = 'ok' in answer! && answer.value !== undefined ? answer.value : incoming
      expect(found).toBe(wanted)
      Object.assign(copy, { version, value: type.fromJson(JSON.parse(found)) })
    }
    const loaded = world.driven.reloaded()
    expect(loaded.machine.hash()).toBe(world.driven.machine.hash())
  },
)
