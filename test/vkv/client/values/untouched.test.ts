// A value that a view acknowledges reads back, and an update alters only the parts that its function has changed.
import { describe, expect, test } from 'vitest'
import * as z from 'zod'
import { DELETE, textKv, type Kv } from '@coppice/vkv/core'
import fc from '../../../kit/seeded-fast-check.ts'
import { World } from '../../support/memory-clerk.ts'

function setUp() {
  const world = new World(1, [])
  const kv = textKv(Object.assign(world.client(), { delayMs: 0 }), world.ports)
  /** Stores `stored`, and returns the text after the update. */
  const updated = async <V>(view: Kv<string, V>, stored: string | Uint8Array, f: (value: V) => V) => {
    await world.run(kv.put('k', stored))
    await world.run(view.update('k', (value) => f(value!)))
    return world.run(kv.get('k'))
  }
  return { world, kv, updated }
}

// The functions edit JSON of any shape.
// oxlint-disable-next-line typescript/no-explicit-any
type Data = any
class Money {
  readonly currency = 'EUR'
  readonly #cents = 500
  format(): string {
    return `${this.#cents}`
  }
}
/** The form that a compiler gives a private field. */
const secrets = new WeakMap<object, string>()
class Compiled {
  constructor() {
    secrets.set(this, 'secret')
  }
  get secret(): string | undefined {
    return secrets.get(this)
  }
}
const REFUSED = { code: 'INVALID_VALUE', outcome: 'not-applied' }

const anything = fc.anything({
  withSet: true,
  withMap: true,
  withBigInt: true,
  withTypedArray: true,
  withSparseArray: true,
})
const record = z.object({ name: z.string(), at: z.date(), data: z.unknown() })
const hex = {
  encode: (value: string) => Buffer.from(value, 'hex'),
  decode: (b: Uint8Array) => Buffer.from(b).toString('hex'),
}

/** An undefined field equals a missing one, and -0 equals 0. */
const normal = (value: Data): unknown => {
  if (Array.isArray(value)) return Array.from(value, normal)
  if (Object.prototype.toString.call(value) !== '[object Object]') return value === 0 ? 0 : value
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return new Map(fields.map(([name, field]) => [name, normal(field)]))
}

test.each<[string, (kv: Kv) => Kv<Data, Data>, fc.Arbitrary<unknown>]>([
  [
    'text',
    (kv) => kv,
    fc.string({
      unit: fc.oneof(
        fc.string({ unit: 'binary', maxLength: 1 }),
        fc.constantFrom('\ufeff', '\ufffd', '\r\n', '\ud800'),
      ),
    }),
  ],
  ['bytes', (kv) => kv.bytes, fc.uint8Array()],
  ['JSON', (kv) => kv.json(), fc.oneof(fc.jsonValue({ stringUnit: 'binary' }), fc.record({ data: anything }))],
  [
    'a schema',
    (kv) => kv.typed(record),
    fc.record({ name: fc.string(), at: fc.date(), data: fc.oneof(fc.jsonValue(), anything) }),
  ],
  ['a codec', (kv) => kv.with(hex), fc.uint8Array().map(hex.decode)],
])(
  'with %s, what put acknowledges reads back, and an empty update changes only the version',
  async (_name, viewOf, values) => {
    const { world, kv } = setUp()
    const view = viewOf(kv)
    let acknowledged = 0
    const property = fc.property(values, async (value) => {
      const error = await world.run(view.put('k', value, { ttl: '1h' })).then(
        () => undefined,
        (failure: unknown) => failure,
      )
      if (error !== undefined) return void expect(error).toMatchObject(REFUSED)
      acknowledged++
      expect(normal(await world.run(view.get('k')))).toStrictEqual(normal(value))
      const before = (await world.run(kv.bytes.getEntry('k')))!
      await world.run(view.update('k', (same) => same))
      expect(await world.run(kv.bytes.getEntry('k'))).toEqual({ ...before, version: before.version + 1 })
    })
    await fc.assert(property, { numRuns: 200 })
    expect(acknowledged).toBeGreaterThan(50)
  },
)

describe('bytes as a value', () => {
  const inverted = (bytes: Uint8Array) => bytes.map((byte) => ~byte)
  const writes: [string, (view: Kv<string, unknown>, bytes: Uint8Array) => Promise<unknown>][] = [
    ['put', (view, bytes) => view.put('k', bytes)],
    ['putMany', (view, bytes) => view.putMany([{ key: 'k', value: bytes }])],
    ['condPut', (view, bytes) => view.condPut('k', undefined, bytes)],
    ['update', (view, bytes) => view.update('k', () => bytes)],
    ['txn', async (view, bytes) => view.txn().put('k', bytes).commit()],
    ['transact', (view, bytes) => view.transact((t) => t.put('k', bytes))],
  ]

  test.each(writes)('%s passes them through a codec whose values are bytes', async (_, write) => {
    const { world, kv } = setUp()
    const view = kv.with<Uint8Array>({ encode: inverted, decode: inverted })
    await world.run(write(view as Kv<string, unknown>, Uint8Array.of(1, 2)))
    expect([...(await world.run(kv.bytes.get('k')))!]).toEqual([254, 253])
    await world.run(view.update('k', (bytes) => Uint8Array.of(...bytes!, 3)))
    expect([...(await world.run(view.get('k')))!]).toEqual([1, 2, 3])
  })

  test.each(writes)('%s takes them as the stored form only if the view can read them', async (_, write) => {
    const { world, kv } = setUp()
    const big = kv.with({
      encode: (n: bigint) => Buffer.from(n.toString()),
      decode: (b) => BigInt(Buffer.from(b).toString()),
    })
    for (const view of [kv.json(), kv.typed(z.number()), big] as Kv<string, unknown>[]) {
      await expect(world.run(write(view, Buffer.from('seven')))).rejects.toMatchObject(REFUSED)
      expect(await world.run(kv.has('k'))).toBe(false)
      await world.run(write(view, Buffer.from('7')))
      expect(Number(await world.run(view.get('k')))).toBe(7)
      await world.run(kv.delete('k'))
    }
  })

  test('a condition can name bytes that the view cannot read', async () => {
    const { world, kv } = setUp()
    await world.run(kv.put('k', 'seven'))
    expect(await world.run(kv.json().condPut('k', Buffer.from('seven'), 7))).toMatchObject({ ok: true })
  })
})

test('the function of else cannot be async, because the commit would lack its later steps', () => {
  const txn = setUp().kv.txn()
  expect(() => txn.else((async () => undefined) as never)).toThrow('cannot be async')
})

describe('kv.json()', () => {
  class Secret {
    #text = 'lost'
    static reveal(secret: Secret): string {
      return secret.#text
    }
  }

  test('stores an instance whose private members are static, accessors or methods', async () => {
    class Order {
      static #count = 0
      static next(): number {
        return this.#count++
      }
      items = [1]
      get #size(): number {
        return this.items.length
      }
      #twice(this: void, item: number): number {
        return 2 * item
      }
      doubled(): number[] {
        return [this.#size, ...this.items.map(this.#twice)]
      }
    }
    const { world, kv } = setUp()
    await world.run(kv.json().put('k', new Order()))
    expect(await world.run(kv.get('k'))).toBe('{"items":[1]}')
  })

  test.each<[string, unknown, unknown[]]>([
    ['the type Set', { roles: new Set(['admin']) }, ['roles']],
    ['the type Map', [{ stock: new Map() }], [0, 'stock']],
    ['the type Uint8Array', { a: new Uint8Array(1) }, ['a']],
    ['the type Error', { a: new Error('lost') }, ['a']],
    ['the type Promise', { a: Promise.resolve() }, ['a']],
    ['NaN', NaN, []],
    ['-Infinity', { a: [-Infinity] }, ['a', 0]],
    ['undefined', [1, undefined], [1]],
    ['a function', { a: () => 1 }, ['a']],
    ['the type Uint8Array', { a: Buffer.from('a') }, ['a']],
    ['the private fields of Money', { price: new Money() }, ['price']],
    ['the private fields of Price', [new (class Price extends Money {})()], [0]],
    ['the private fields of Secret', new Secret(), []],
    ['the private fields of Compiled', new Compiled(), []],
    ['the type Set', { a: { toJSON: () => ({ roles: new Set() }) } }, ['a', 'roles']],
    ['NaN', { a: { toJSON: () => NaN } }, ['a']],
    ['undefined', [{ toJSON: () => undefined }], [0]],
    ['an invalid Date', { a: new Date(NaN) }, ['a']],
  ])('refuses %s, and names its path', async (what, value, path) => {
    const json = setUp().kv.json()
    const refusal = { ...REFUSED, path, message: expect.stringContaining(`JSON cannot hold ${what};`) as string }
    await expect(json.put('k', value)).rejects.toMatchObject(refusal)
    await expect(json.putMany([{ key: 'k', value }])).rejects.toMatchObject(refusal)
  })

  test('private fields are also refused where a schema accepts anything', async () => {
    const typed = setUp().kv.typed(z.object({ price: z.unknown() }))
    await expect(typed.put('k', { price: new Money() })).rejects.toMatchObject({ ...REFUSED, path: ['price'] })
  })

  test('refuses a schema, which it would not apply', () => {
    const { kv } = setUp()
    expect(() => Reflect.apply(kv.json, kv, [z.number()])).toThrow('use typed(schema)')
  })

  test('stores dates, toJSON, instances and undefined fields as JSON does', async () => {
    const { world, kv } = setUp()
    const instance = new (class {
      n = 1
      get twice(): number {
        return 2 * this.n
      }
      thrice(): number {
        return this.#times(3)
      }
      #times(factor: number): number {
        return factor * this.n
      }
    })()
    const value = { at: new Date(0), own: { toJSON: () => 7, hidden: new Set() }, instance, gone: undefined }
    await world.run(kv.json().put('k', value))
    expect(await world.run(kv.get('k'))).toBe(JSON.stringify(value))
  })

  test('stores an object whose own toJSON returns a copy of it', async () => {
    const { world, kv } = setUp()
    const user = {
      name: 'Ada',
      password: 'secret',
      toJSON() {
        return { ...this, password: undefined }
      },
    }
    await world.run(kv.json().put('k', user))
    expect(await world.run(kv.get('k'))).toBe('{"name":"Ada"}')
  })

  test('reads a field name with an escape after another one in its place', async () => {
    const { world, kv } = setUp()
    for (const view of [kv.json(), kv.typed(z.record(z.string(), z.number()))]) {
      for (const name of ['\\', '\n']) {
        await world.run(kv.put('k', JSON.stringify({ a: 1, [name]: 2 })))
        expect(Object.keys((await world.run<unknown>(view.get('k'))) as object)).toEqual(['a', name])
      }
    }
  })

  const saved = '\ufeff{\r\n  "name": "Zoë"\r\n}\r\n'
  test.each([
    ['UTF-8', Buffer.from(saved)],
    ['UTF-16LE', Buffer.from(saved, 'utf16le')],
    ['UTF-16BE', Buffer.from(saved, 'utf16le').swap16()],
  ])('reads and compares a file in %s with a byte order mark', async (_name, file) => {
    const { world, kv } = setUp()
    for (const view of [kv.json<object>(), kv.typed<object>(z.object({ name: z.string() }))]) {
      await world.run(kv.put('k', file))
      expect(await world.run(view.get('k'))).toEqual({ name: 'Zoë' })
      expect(
        await world.run(
          view
            .txn()
            .if('k', { value: { name: 'Zoë' } })
            .commit(),
        ),
      ).toMatchObject({ ok: true })
      expect(await world.run(view.condPut('k', { name: 'Zoë' }, DELETE))).toMatchObject({ ok: true })
    }
  })

  test('the log of vkv/12 replays with a byte order mark as a difference', async () => {
    const { world, kv } = setUp()
    world.driven.machine.use('vkv/12')
    await world.run(kv.put('k', saved))
    expect(await world.run(kv.json().condPut('k', { name: 'Zoë' }, DELETE))).toMatchObject({ ok: false })
  })
})

describe('an update', () => {
  const ID = '1234567890123456789'
  test.each<[string, string, (value: Data) => unknown, string]>([
    ['a large integer', `{"id":${ID},"n":1.0}`, (o) => ({ ...o, s: 1 }), `{"id":${ID},"n":1.0,"s":1}`],
    ['one in an edited element', `[{"id":${ID},"n":1}]`, ([a]) => [{ ...a, n: 2 }], `[{"id":${ID},"n":2}]`],
    ['one in a moved element', `[1,${ID}]`, (list) => list.reverse(), `[${ID},1]`],
    ['a value that is changed in place', `{"id":${ID},"n":1}`, (o) => (o.n++, o), `{"id":${ID},"n":2}`],
    [
      'line ends, indentation and a byte order mark',
      '\ufeff{\r\n  "a": 1,\r\n  "b": [ "\\u00e9" ],\r\n  "c": 3\r\n}\r\n',
      ({ b }) => ({ a: 2, b: [...b, 5] }),
      '\ufeff{\r\n  "a": 2,\r\n  "b": [ "\\u00e9", 5 ]\r\n}\r\n',
    ],
    [
      'trailing zeros, which round nothing',
      '{"mean":2.0000000000000000,"n":1}',
      (o) => ({ ...o, n: 2 }),
      '{"mean":2.0000000000000000,"n":2}',
    ],
    [
      'an exponent, which rounds nothing',
      '{"x":1.234567890123e-05}',
      (o) => ({ ...o, last: o.x }),
      '{"x":1.234567890123e-05,"last":0.00001234567890123}',
    ],
    ['a new order of the fields', '{ "a": 1, "b": 2 }', ({ a, b }) => ({ b, a }), '{ "b": 2, "a": 1 }'],
  ])('of JSON keeps %s', async (_name, stored, f, expected) => {
    const { kv, updated } = setUp()
    expect(await updated(kv.json(), stored, f)).toBe(expected)
  })

  test('of any spelling of JSON stores what its function has returned', async () => {
    const { kv, updated } = setUp()
    const small = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 3 },
        fc.constantFrom(0, 1, null, '', ',]"\\'),
        fc.array(tie('value'), { maxLength: 4 }),
        fc.dictionary(fc.constantFrom('a', 'b', '"}', '1', '__proto__'), tie('value')),
      ),
    })).value
    const property = fc.property(small, small, async (before, after) => {
      const stored = `${JSON.stringify(before, undefined, 1).replaceAll('\n', '\r\n')}\n`
      expect(normal(JSON.parse((await updated(kv.json(), stored, () => after))!))).toEqual(normal(after))
      expect(await updated(kv.json(), stored, (same) => same)).toBe(stored)
    })
    await fc.assert(property, { numRuns: 300 })
  })

  test.each<[string, string, (value: Data) => unknown]>([
    ['a rounded number into another field', `{"id":${ID}}`, ({ id }) => ({ parent: id })],
    ['one of two numbers that read alike', `[${ID},1234567890123456788]`, (list) => list.slice(1)],
  ])('of JSON fails if it would store %s', async (_name, stored, f) => {
    const { kv, updated } = setUp()
    await expect(updated(kv.json(), stored, f)).rejects.toMatchObject(REFUSED)
  })

  test('fails for bytes that are not UTF-8, unless it changes nothing', async () => {
    const { world, kv, updated } = setUp()
    const latin1 = Buffer.from('{"name":"Zo\xeb","n":1}', 'latin1')
    const views: [Kv<string, Data>, (value: Data) => unknown][] = [
      [kv, (text) => `${text}\n`],
      [kv.json(), (user) => ({ ...user, n: 2 })],
      [kv.typed(z.object({ n: z.number() })), () => ({ n: 2 })],
    ]
    for (const [view, f] of views) {
      await expect(updated(view, latin1, f)).rejects.toThrow('the stored value is not UTF-8')
      await updated(view, latin1, (same) => same)
      expect(Buffer.from((await world.run(kv.bytes.get('k')))!)).toEqual(latin1)
    }
  })

  const older = z.object({
    tier: z.enum(['basic']).catch('basic'),
    address: z.object({ city: z.string() }),
    items: z.array(z.object({ id: z.number(), n: z.number() })),
  })
  const [a, b, c] = [1, 2, 3].map((id) => ({ id, n: 0, color: `color ${id}` }))
  const newer = { tier: 'gold', email: 'ada@example.com', address: { city: 'Ely', floor: 2 }, items: [a, b, c] }
  const counted = (item: Data) => ({ ...item, n: item.n + 1 })
  const added = { id: 4, n: 0 }

  test.each<[string, (items: Data[]) => unknown[], unknown[]]>([
    ['keeps', (items) => items, [a, b, c]],
    ['edits one of', (items) => items.with(1, counted(items[1])), [a, counted(b), c]],
    ['edits all', (items) => items.map(counted), [a, b, c].map(counted)],
    ['reorders', (items) => items.toReversed(), [c, b, a]],
    ['removes one of', (items) => items.slice(1), [b, c]],
    ['edits and reorders', (items) => items.map(counted).reverse(), [c, b, a].map(counted)],
    ['edits in place and removes', (items) => (items[2].n++, items.slice(1)), [b, counted(c)]],
    ['adds to', (items) => [added, ...items], [added, a, b, c]],
  ])('that %s the elements keeps what its schema does not declare', async (_name, change, items) => {
    const { kv, updated } = setUp()
    const f = (user: Data) => ({ ...user, address: { ...user.address, city: 'Rye' }, items: change(user.items) })
    const stored = await updated(kv.typed(older), JSON.stringify(newer), f)
    expect(JSON.parse(stored!)).toEqual({ ...newer, address: { city: 'Rye', floor: 2 }, items })
  })

  test.each<[string, (items: Data[]) => unknown[]]>([
    ['removes one element and adds another', (items) => [...items.slice(1), added]],
    ['puts another element in the place of one', (items) => items.with(1, { id: 4, n: 1 })],
    ['replaces an element by one with an equal field', (items) => items.with(1, added)],
    ['rebuilds the elements', (items) => structuredClone(items)],
    ['uses an element as a template', (items) => [...items, { ...items[0], id: 4 }]],
    ['merges two elements', (items) => [{ ...items[0], ...items[1] }]],
  ])('that %s fails rather than guess whose undeclared fields to keep', async (_name, change) => {
    const { kv, updated } = setUp()
    const f = (user: Data) => ({ ...user, items: change(user.items) })
    await expect(updated(kv.typed(older), JSON.stringify(newer), f)).rejects.toMatchObject({
      ...REFUSED,
      path: ['items', expect.any(Number)],
    })
  })

  test('that puts a new object in the place of one with undeclared fields fails', async () => {
    const { kv, updated } = setUp()
    const f = (user: Data) => ({ ...user, address: { city: 'Rye' } })
    await expect(updated(kv.typed(older), JSON.stringify(newer), f)).rejects.toMatchObject({ path: ['address'] })
  })

  const member = z.object({ name: z.string(), role: z.string() })
  const MEMBERS = {
    plain: z.array(member),
    frozen: z.array(member.readonly()).readonly(),
    'with a codec': z.array(
      member.extend({
        role: z.codec(z.string(), z.string(), { decode: (s) => `${s}!`, encode: (s) => s.slice(0, -1) }),
      }),
    ),
  }
  const action = fc.record({
    kind: fc.constantFrom('spread', 'assign', 'remove', 'move', 'swap', 'insert', 'replace', 'rebuild'),
    list: fc.constantFrom('a', 'b'),
    at: fc.nat(3),
    name: fc.constantFrom('ada', 'ida'),
  })
  const teams = fc.array(fc.record({ name: fc.constantFrom('ada', 'ida'), hasKey: fc.boolean() }), { maxLength: 4 })

  test.each(Object.entries(MEMBERS))(
    'of a list (%s) moves no undeclared field to another element',
    async (_n, list) => {
      const { kv, updated } = setUp()
      const view = kv.typed<Data>(z.object({ a: list, b: list }))
      let accepted = 0
      const property = fc.property(teams, teams, fc.array(action, { maxLength: 4 }), async (first, second, actions) => {
        let keys = 0
        const members = (team: typeof first) =>
          team.map(({ name, hasKey }) => ({ name, role: 'dev', ...(hasKey && { key: ++keys }) }))
        const stored = { a: members(first), b: members(second) }
        /** The same edit of the whole objects is the model. */
        const edit = (value: Data, role: string) => {
          const lists: Data = { a: [...value.a], b: [...value.b] }
          for (const { kind, list: name, at, name: person } of actions) {
            const [own, old] = [lists[name], lists[name][at]]
            if (kind === 'insert') own.splice(at, 0, { name: person, role })
            else if (old === undefined) continue
            else if (kind === 'spread' || (kind === 'assign' && Object.isFrozen(old)))
              own[at] = { ...old, name: person }
            else if (kind === 'assign') old.name = person
            else if (kind === 'swap') [own[0], own[at]] = [old, own[0]]
            else if (kind === 'replace' || kind === 'rebuild')
              own[at] = { name: kind === 'replace' ? person : old.name, role }
            else if (own.splice(at, 1) && kind === 'move') lists[name === 'a' ? 'b' : 'a'].push(old)
          }
          return lists
        }
        const role = list === MEMBERS['with a codec'] ? 'dev!' : 'dev'
        const result = await updated(view, JSON.stringify(stored), (value) => edit(value, role)).catch(
          (error: Error) => error,
        )
        const expected = edit(stored, 'dev')
        const all: Data[] = [...expected.a, ...expected.b]
        const isAnyLost = all.filter((each) => 'key' in each).length < keys
        const isAnyNew = all.length > 0 && actions.some(({ kind }) => ['insert', 'replace', 'rebuild'].includes(kind))
        if (result instanceof Error)
          return void expect([result, isAnyLost, isAnyNew]).toMatchObject([REFUSED, true, true])
        accepted++
        expect(JSON.parse(result!)).toEqual(expected)
        if (isAnyLost) expect(actions.some(({ kind }) => kind === 'remove')).toBe(true)
      })
      await fc.assert(property, { numRuns: 300 })
      expect(accepted).toBeGreaterThan(150)
    },
  )

  test('leaves no marks on its result or on the objects that its function has kept', async () => {
    const { world, kv } = setUp()
    await world.run(kv.put('k', JSON.stringify(newer)))
    let removed: unknown
    const entry = await world.run(kv.typed(older).update('k', (user) => ((removed = user!.items.pop()), user)))
    for (const object of [removed, entry!.value.address, ...entry!.value.items])
      expect(Object.getOwnPropertySymbols(object)).toEqual([])
  })

  test.each<[string, Data]>([
    ['a Set', { decode: (all: Data[]) => new Set(all), encode: (all: Set<Data>) => [...all] }],
    ['another order', { decode: (all: Data[]) => all.toReversed(), encode: (all: Data[]) => all.toReversed() }],
  ])('guesses nothing about the elements that a codec puts in %s', async (name, conversion) => {
    const { kv, updated } = setUp()
    const view = kv.typed<Data>(z.object({ all: z.codec(z.array(member), z.any(), conversion) }))
    const stored = JSON.stringify({ all: ['ada', 'ida'].map((person) => ({ name: person, role: 'dev', key: person })) })
    const replace = ({ all }: Data) => {
      const next = [...all].with(0, { name: 'eve', role: 'dev' })
      return { all: name === 'a Set' ? new Set(next) : next }
    }
    await expect(updated(view, stored, replace)).rejects.toMatchObject(REFUSED)
    expect(await updated(view, stored, (same) => same)).toBe(stored)
  })

  test('removes a declared field, and stores a default that it has read', async () => {
    const { kv, updated } = setUp()
    const view = kv.typed(z.object({ note: z.string().optional(), role: z.string().default('guest') }))
    expect(await updated(view, '{"note":"a","other":1}', ({ role }) => ({ role }))).toBe('{"other":1,"role":"guest"}')
  })

  test.each(['', ',"hidden":1'])(
    'stores the defaults that it has read in objects that it leaves alone: %j',
    async (rest) => {
      const { world, kv } = setUp()
      let ids = 0
      const step = z.object({ text: z.string(), id: z.number().default(() => ++ids), done: z.boolean().default(false) })
      const view = kv.typed(z.object({ title: z.string(), first: step, lists: z.array(z.array(step)) }))
      await world.run(kv.put('k', `{"title":"a","first":{"text":"x"${rest}},"lists":[[{"text":"y"${rest}}]]}`))
      const { value } = (await world.run(view.update('k', (todo) => ({ ...todo!, title: 'b' }))))!
      const stored = (text: string, id: number) => `{"text":"${text}"${rest},"id":${id},"done":false}`
      expect(await world.run(kv.get('k'))).toBe(
        `{"title":"b","first":${stored('x', value.first.id)},"lists":[[${stored('y', value.lists[0]![0]!.id)}]]}`,
      )
    },
  )

  test('fails if a field that it keeps would override its change', async () => {
    const { kv, updated } = setUp()
    const view = kv.typed({ parse: (user: Data) => ({ name: (user.fullName ?? user.name) as string }) })
    await expect(updated(view, '{"fullName":"Ada"}', () => ({ name: 'Ida' }))).rejects.toMatchObject({ path: ['name'] })
  })
})

test('a merge refuses an integer that it would round', async () => {
  const { world, kv } = setUp()
  const edit = { key: 'k', type: 'set', lca: { version: 0 }, incoming: { value: '[1234567890123456789]' } }
  expect(await world.run(kv.merge([edit]))).toMatchObject([{ conflict: { code: 'INVALID_VALUE', path: [0] } }])
})
