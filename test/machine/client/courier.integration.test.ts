// Calls between groups that have something odd about them: none keeps those behind it waiting.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const anything = { '~standard': { validate: (value: unknown) => ({ value }) } } as Any
const withPrice = { '~standard': { validate: (value: Any) => ({ value: { price: 7, ...value } }) } } as Any
const nested = (levels: number): unknown => {
  let data: unknown = 1
  for (let i = 0; i < levels; i++) data = [data]
  return data
}

const bank = defineMachine({
  name: 'bank',
  version: 1,
  initial: () => ({ paid: 0 }),
  commands: {
    pay: command(anything, (s: Any) => ++s.paid),
    print: command(anything, (_, bytes: Any) => new Uint8Array(bytes)),
    nest: command(anything, (_, levels: Any) => nested(levels) as Any),
    price: command(withPrice, (_, { price }: Any) => price),
  },
})
const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ answers: [], notes: 0, isAngry: true }),
  commands: {
    call: command(anything, (_, list: Any, context) => {
      for (const [group, name, input] of list) context.call(group, name, input, { then: 'hear' })
    }),
    hear: command(anything, (s: Any, { input, result, error }: Any) => {
      if (input === 'angry' && s.isAngry) throw new Error('angry')
      s.answers.push(error?.message ?? (typeof result === 'number' ? result : 'done'))
    }),
    calm: command((s: Any) => void (s.isAngry = false)),
    note: command(anything, (s: Any) => void s.notes++),
  },
  queries: { answers: query((s: Any) => s.answers), notes: query((s: Any) => s.notes) },
})

async function shopAndBank() {
  const cluster = await startEmbedded({ machine: shop, groups: { bank } })
  const db = await cluster.connect()
  return { cluster, db, calls: db.machine(shop) as Any }
}

test.each([
  ['answersOf40MiBTogether', Array.from({ length: 40 }, () => ['bank', 'print', 1_000_000]), 'done'],
  [
    'dataAsDeepAsItMayBe',
    [
      ['bank', 'nest', 201],
      ['bank', 'pay', nested(198)],
      ['bank', 'pay', 1],
    ],
    undefined,
  ],
  ['anInputThatItsSchemaCompletes', [['bank', 'price', {}]], 7],
  ['aGroupThatIsNotThere', [['nobody', 'pay', 1]], undefined],
] as const)('a call with %s gets a reply', async (_, list: Any, all) => {
  const { cluster, calls } = await shopAndBank()
  await calls.call(list)
  await expect.poll(() => calls.answers()).toHaveLength(list.length)
  if (all !== undefined) expect(new Set(await calls.answers())).toEqual(new Set([all]))
  await cluster.close()
})

test('a call without a command name fails in the calling command', async () => {
  const { cluster, calls } = await shopAndBank()
  await expect(calls.call([['bank', undefined, 1]])).rejects.toMatchObject({
    message: expect.stringContaining('a call to bank needs a command name, not undefined'),
  })
  await cluster.close()
})

test('calls of a group to itself run once each while a failed continuation is retried', async () => {
  const { cluster, db, calls } = await shopAndBank()
  await calls.call([['bank', 'pay', 'angry']])
  await expect.poll(() => shop.deadEffects(db)).toHaveLength(1)
  await calls.calm()
  const many = Array.from({ length: 150 }, (_, n) => ['main', 'note', n])
  await Promise.all([calls.call(many), shop.retryDeadEffects(db), calls.call(many)])
  await expect.poll(() => calls.notes()).toBe(300)
  await expect.poll(() => calls.answers()).toHaveLength(301)
  await cluster.close()
})
