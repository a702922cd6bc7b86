// Which tokens share their idempotency keys, compared with a model that keeps a list of the applied writes.
import { decodeWriteReply, encodePut } from '@coppice/vkv/core'
import { expect, test } from 'vitest'
import { TokenTable } from '../../../packages/replica/src/core/state/tokens/token-table.ts'
import { encodeOnce } from '../../../packages/vkv/src/core/wire/operations/idempotency.ts'
import { encodeSetQuota } from '../../../packages/vkv/src/core/wire/quotas.ts'
import { rounds } from '../../kit/index.mjs'
import fc from '../../kit/seeded-fast-check.ts'
import { bytes, DrivenMachine } from '../support/machine-help.ts'

const KEEP_MS = 10_000
const PREFIXES = {
  billing: ['billing/'],
  'billing-2': ['audit/', 'billing/'],
  'billing-eu': ['billing/eu/'],
  shipping: ['shipping/'],
  everything: [],
} as const satisfies Record<string, readonly string[]>
type Name = keyof typeof PREFIXES

/** A store with the tokens of a real group. A caller without a name has no token. */
class Group {
  m = new DrivenMachine()
  tokens = new TokenTable()
  readonly serials = new Map<Name, number>()

  constructor(version = 'vkv/13') {
    this.m.machine.use(version)
    for (const name of Object.keys(PREFIXES)) this.create(name as Name)
  }

  create(id: Name, ttlMs: number | null = null): void {
    const serial = ++this.m.index
    const rest = { scopes: ['write' as const], prefixes: [...PREFIXES[id]], ttlMs, uses: null }
    expect(this.tokens.apply({ kind: 'create', id, hash: `${serial}`, ...rest }, serial, this.m.now).problem).toBe('')
    this.serials.set(id, serial)
  }

  rotate(id: Name): void {
    this.tokens.apply({ kind: 'rotate', id, hash: `${++this.m.index}` }, this.m.index, this.m.now)
  }

  /** Revokes the token, and creates another one of the same name. */
  replace(id: Name, ttlMs?: number): void {
    this.tokens.apply({ kind: 'revoke', id }, ++this.m.index, this.m.now)
    this.create(id, ttlMs)
  }

  put(name: Name | undefined, key: string, idempotencyKey: string | Uint8Array): 'applied' | 'repeated' | 'conflict' {
    const { m, tokens } = this
    const asker = name && tokens.askerOf(tokens.live(this.serials.get(name)!, m.now)!, m.now)
    const once = { key: typeof idempotencyKey === 'string' ? bytes(idempotencyKey) : idempotencyKey, keepMs: KEEP_MS }
    const reply = decodeWriteReply(m.apply(encodeOnce(once, encodePut(bytes(key), bytes('v'))), asker))
    if (reply.kind === 'reused') return 'conflict'
    expect(reply.kind).toBe('ok')
    return 'version' in reply && reply.version === m.index ? 'applied' : 'repeated'
  }
}

test('tokens without a common key use the same idempotency key independently', () => {
  const group = new Group()
  const both = () => [group.put('billing', 'billing/1', 'event'), group.put('shipping', 'shipping/1', 'event')]
  expect([both(), both()]).toEqual([
    ['applied', 'applied'],
    ['repeated', 'repeated'],
  ])
})

test('the idempotency key of a separate token takes no write past a full quota', () => {
  const group = new Group()
  const { m, tokens, serials } = group
  group.put('billing', 'billing/1', 'event')
  m.apply(encodeSetQuota(bytes(''), 1))
  const isRefused = (name: Name, key: string): boolean => {
    const b = encodeOnce({ key: bytes('event'), keepMs: KEEP_MS }, encodePut(bytes(key), bytes('v')))
    const asker = tokens.askerOf(tokens.live(serials.get(name)!, m.now)!, m.now)
    return m.machine.quotaRefusal(b, 0, b.length, () => asker) !== undefined
  }
  expect([isRefused('billing-2', 'billing/2'), isRefused('shipping', 'shipping/1')]).toEqual([false, true])
})

test.each<[string, (group: Group) => Name | undefined]>([
  ['another instance with a token of its own', () => 'billing-2'],
  ['a token with a longer prefix', () => 'billing-eu'],
  ['a token without prefixes', () => 'everything'],
  ['a caller without a token', () => undefined],
  ['the rotated token', (group) => (group.rotate('billing'), 'billing')],
  ['the successor of the revoked token', (group) => (group.replace('billing'), 'billing')],
  [
    'a token of a group that has forgotten the first',
    (g) => ((g.tokens = new TokenTable()), g.create('billing'), 'billing'),
  ],
])('%s does not pay again', (_, prepare) => {
  const group = new Group()
  expect(group.put('billing', 'billing/eu/1', 'event')).toBe('applied')
  const name = prepare(group)
  expect([group.put(name, 'billing/eu/1', 'event'), group.put(name, 'billing/eu/2', 'event')]).toEqual([
    'repeated',
    'conflict',
  ])
})

test.each(['revoked', 'expired'])("a token that is %s keeps its keys apart from another team's", (how) => {
  const group = new Group()
  group.replace('billing', 1_000)
  group.put('billing', 'billing/1', 'event')
  if (how === 'revoked') group.replace('billing')
  else group.m.passTo(1_000)
  expect([group.put('shipping', 'shipping/1', 'event'), group.put('billing-2', 'billing/1', 'event')]).toEqual([
    'applied',
    'repeated',
  ])
})

test('entries of vkv/12 share the keys of an expired token, and those from before the switch', () => {
  const group = new Group('vkv/11')
  group.put('billing', 'billing/1', 'early')
  group.m.machine.use('vkv/12')
  group.replace('billing', 1_000)
  group.put('billing', 'billing/2', 'late')
  group.m.passTo(1_000)
  expect(['early', 'late'].map((key) => group.put('shipping', 'shipping/1', key))).toEqual(['conflict', 'conflict'])
  expect(group.put('billing-2', 'billing/1', 'early')).toBe('repeated')
})

test("a binary key that looks like a token's record is counted in the same way after a snapshot", () => {
  const group = new Group()
  const lookalike = Uint8Array.of(0xff, 1, 0x65, 0, 0, 0, 0, 0, 0, 0, group.serials.get('billing')!)
  expect(group.put(undefined, 'other', lookalike)).toBe('applied')
  expect([group.put(undefined, 'other', lookalike), group.put('billing', 'billing/1', 'e')]).toEqual([
    'repeated',
    'conflict',
  ])
  expect(group.m.reloaded().machine.limitsInUse).toEqual(group.m.machine.limitsInUse)
})

const KEYS = ['audit/1', 'billing/1', 'billing/eu/1', 'shipping/1', 'shipping/2']
const mayWrite = (name: Name | undefined, key: string): boolean =>
  name === undefined || name === 'everything' || PREFIXES[name].some((prefix) => key.startsWith(prefix))
const anyName = fc.constantFrom(...(Object.keys(PREFIXES) as Name[]))
const anyPut = fc.record({
  name: fc.option(anyName, { nil: undefined, freq: 12 }),
  choice: fc.nat(9),
  id: fc.constantFrom('e', 'e1', 'e2'),
})
const anyStep = fc.oneof(
  { weight: 12, arbitrary: anyPut },
  { weight: 1, arbitrary: fc.record({ change: fc.constantFrom('rotate' as const, 'replace' as const), of: anyName }) },
  { weight: 4, arbitrary: fc.constantFrom('switch' as const, 'snapshot' as const, 'time passes' as const) },
)

test('every verdict agrees with the model, and no write is applied twice while its key is kept', async () => {
  let separate = 0
  const property = fc.property(fc.array(anyStep, { minLength: 30, maxLength: 60 }), (steps) => {
    const group = new Group('vkv/11')
    /** `name` is undefined for a write whose key all callers share. */
    let applied: { id: string; key: string; name: Name | undefined; at: number }[] = []
    for (const step of steps) {
      if (step === 'switch') group.m.machine.use('vkv/13')
      else if (step === 'time passes') group.m.passTo(group.m.now + 0.6 * KEEP_MS)
      else if (step === 'snapshot') {
        const { limitsInUse } = group.m.machine
        group.m = group.m.reloaded()
        const figures = (all: typeof limitsInUse) => all.map(({ used, limit, holder }) => [used, limit, holder?.used])
        expect(figures(group.m.machine.limitsInUse)).toEqual(figures(limitsInUse))
      } else if ('change' in step) group[step.change](step.of)
      else {
        const { name, id } = step
        const own = KEYS.filter((each) => mayWrite(name, each))
        const key = own[step.choice % own.length]!
        applied = applied.filter(({ at }) => at + KEEP_MS >= group.m.now)
        const all = applied.filter((write) => write.id === id)
        const shared = all.filter((write) => KEYS.some((each) => mayWrite(write.name, each) && mayWrite(name, each)))
        const verdict = all.some((write) => write.key === key) ? 'repeated' : shared.length > 0 ? 'conflict' : 'applied'
        expect(group.put(name, key, id)).toBe(verdict)
        if (verdict !== 'applied') continue
        applied.push({ id, key, name: group.m.machine.digest === 'vkv/13' ? name : undefined, at: group.m.now })
        separate += all.length
      }
    }
  })
  await fc.assert(property, { numRuns: rounds(60, 10_000) })
  expect(separate).toBeGreaterThan(20)
})
