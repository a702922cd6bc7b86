// Calls between groups, whatever their couriers do: several at work, answers that are lost, old ones that
// come late, replicas that begin from a snapshot. Each call is done once, in order.
import { command, defineMachine } from '@coppice/machine'
import { INDEXES_OF_A_LIFE } from '@coppice/protocol'
import { nodeBytes } from '@coppice/runtime'
import fc, { hasCounterexample } from '../../../kit/seeded-fast-check.ts'
import { expect, test } from 'vitest'
import { callerOf } from '../../../../packages/machine/src/core/work/received-calls.ts'
import { decodeReply, encodeCall } from '../../../../packages/machine/src/core/wire.ts'
import { hosted } from '../../support/hosted.ts'

type Any = any // oxlint-disable-line typescript/no-explicit-any

const anything = { '~standard': { validate: (value: unknown) => ({ value }) } }

const bank = defineMachine({
  name: 'bank',
  version: 1,
  initial: () => ({ paid: [] }),
  commands: {
    pay: command(anything, (s: Any, n: Any) => {
      if (n % 5 === 4) throw new Error(`no money for ${n}`)
      return s.paid.push(n)
    }),
    print: command(anything, (_, bytes: Any) => new Uint8Array(bytes)),
  },
})
const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ answers: [] }),
  commands: {
    buy: command(anything, (_, n: Any, context) => context.call('bank', 'pay', n, { then: 'hear' })),
    order: command(anything, (_, bytes: Any, context) => context.call('bank', 'print', bytes, { then: 'hear' })),
    hear: command(anything, (s: Any, { input, result, error }: Any) => {
      s.answers.push([input, error === undefined ? (result.length ?? result) : error.message])
    }),
  },
})

/** What happens to one message of a courier, which does not hold up its later messages. */
const delivery = fc.constantFrom('heard' as const, 'heard' as const, 'heard' as const, 'done' as const, 'lost' as const)
const step = fc.oneof(
  { weight: 4, arbitrary: fc.constant({ kind: 'buy' as const }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'restart' as const }) },
  { weight: 8, arbitrary: fc.record({ kind: fc.constant('courier' as const), who: fc.nat(2), delivery }) },
)

const valueOf = (reply: Any) => {
  expect(reply).toMatchObject({ kind: 'done' })
  return reply.value
}
const heardIn = (sent: Any, replies: Any) => ({
  group: 'bank',
  answers: replies.map((reply: Any, i: number) => [sent.calls[i][0], reply]),
})

/** Three couriers, each with some calls or answers under way. `change`: what one sends instead. */
const callsAreDoneOnce = (change: Any = (sent: Any) => sent) =>
  fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
    const there = hosted(bank)
    const here = hosted(shop)
    const ask = { group: 'bank' }
    const couriers: Any[] = [{ heard: ask }, { heard: ask }, { heard: ask }]
    let bought = 0
    let tries = 0
    const after = ({ sent, heard }: Any, how: 'heard' | 'done' | 'lost') => {
      // One that has heard nothing begins anew.
      if (how === 'lost') return { heard: ask }
      if (sent === undefined) {
        const next = valueOf(here.do('$heard', heard))
        if (how === 'done') return { heard: ask }
        return next === undefined ? { heard: ask, isDone: true } : { sent: { from: 'shop/1', calls: next.calls } }
      }
      const replies = valueOf(there.do('$receive', change(sent, ++tries)))
      return { heard: how === 'done' ? ask : heardIn(sent, replies) }
    }
    for (const each of steps) {
      if (each.kind === 'buy') here.do('buy', bought++)
      else if (each.kind === 'courier') couriers[each.who] = after(couriers[each.who], each.delivery)
      else for (const { restart } of [here, there]) restart()
    }
    couriers[0] = { heard: ask }
    for (let i = 0; i < 10 * (bought + 1) && !couriers[0].isDone; i++) couriers[0] = after(couriers[0], 'heard')
    const all = Array.from({ length: bought }, (_, n) => n)
    const paid = all.filter((n) => n % 5 !== 4)
    expect(there.state.paid).toEqual(paid)
    expect(here.state.answers).toEqual(all.map((n) => [n, n % 5 === 4 ? `no money for ${n}` : paid.indexOf(n) + 1]))
  })

const isFound = (change: Any) => hasCounterexample(callsAreDoneOnce(change), 1_000)

test('calls run once and in order, and each reply arrives once, whatever the couriers do', async () => {
  await fc.assert(callsAreDoneOnce(), { numRuns: 1_000 })
})

test('the model finds a receiver that forgets its callers and runs a call twice', async () => {
  expect(await isFound((sent: Any, tries: number) => ({ ...sent, from: `shop/${tries}` }))).toBe(true)
})

test('the model finds a call that gets the reply of another and does not run', async () => {
  const shifted = ([number, call]: Any) => [number - (number % 3 === 0 ? 1 : 0), call]
  const isRow = (calls: Any) => calls.every(([number]: Any, i: number) => i === 0 || number > calls[i - 1][0])
  expect(
    await isFound(({ from, calls }: Any) => {
      const next = calls.map(shifted)
      return { from, calls: isRow(next) ? next : calls }
    }),
  ).toBe(true)
})

/** Brings all that waits, as one courier; answers how many calls went together each time. */
const deliver = (here: ReturnType<typeof hosted>, there: ReturnType<typeof hosted>) => {
  const sizes: number[] = []
  let next = valueOf(here.do('$heard', { group: 'bank' }))
  while (next !== undefined) {
    const { calls, ...who } = next
    const replies = valueOf(there.do('$receive', { from: callerOf('shop', 'bank', who), calls }))
    sizes.push(replies.length)
    next = valueOf(here.do('$heard', heardIn(next, replies)))
  }
  return sizes
}

test('a reply that arrives out of order is ignored', () => {
  const here = hosted(shop)
  const there = hosted(bank)
  here.do('buy', 1)
  here.do('buy', 2)
  const { calls } = valueOf(here.do('$heard', { group: 'bank' }))
  const replies = valueOf(there.do('$receive', { from: 'shop/1', calls }))
  const second = { group: 'bank', answers: [[calls[1][0], replies[1]]] }
  expect(valueOf(here.do('$heard', second)).calls).toEqual(calls)
  expect(here.state.answers).toEqual([])
})

test('calls are batched up to the size of a message', () => {
  const [here, there] = [hosted(shop), hosted(bank)]
  for (let i = 0; i < 100; i++) here.do('buy', 5 * i)
  const large = `${'x'.repeat(50_000)}0`
  for (const input of [large, large, 1]) here.do('buy', input)
  expect(deliver(here, there)).toEqual([64, 37, 2])
  expect(here.state.answers).toHaveLength(103)
})

test('calls with large replies run only as far as their replies fit', () => {
  const [here, there] = [hosted(shop), hosted(bank)]
  const sizes = [1, 80_000, 1, 1, 40_000, 40_000, 1, 17_000_000, 1]
  for (const size of sizes) here.do('order', size)
  expect(deliver(here, there)).toEqual([2, 4, 3])
  expect(here.state.answers.map(([, answer]: Any) => answer)).toEqual([
    ...sizes.slice(0, 7),
    expect.stringContaining('the call was done, and its answer of 17000006 bytes is above the limit'),
    1,
  ])
})

test.each(['an older release', 'this release'])('a call after a restore by %s gets no earlier reply', (by) => {
  const there = hosted(bank)
  const heardOf = (here: ReturnType<typeof hosted>) => {
    deliver(here, there)
    return here.state.answers
  }
  const first = hosted(shop)
  first.do('buy', 1)
  expect(heardOf(first)).toEqual([[1, 1]])
  const backup = first.capture()
  first.do('buy', 2)
  expect(heardOf(first).at(-1)).toEqual([2, 2])

  for (const [life, price, place] of [
    [1, 5, 3],
    [1.5, 6, 4],
  ] as const) {
    const isOlder = by === 'an older release'
    const restored = hosted(shop, { from: backup, index: life * (isOlder ? INDEXES_OF_A_LIFE : 1_000) })
    if (!isOlder) restored.restored(first.index, false)
    restored.do('buy', price)
    expect(heardOf(restored)).toEqual([
      [1, 1],
      [price, place],
    ])
  }
  expect(there.state.paid).toEqual([1, 2, 5, 6])
})

test('a call that was in flight at a recovery without loss runs once', () => {
  const there = hosted(bank)
  const first = hosted(shop)
  first.do('buy', 1)
  const survivor = first.capture()
  deliver(first, there)
  const recovered = hosted(shop, { from: survivor, index: 64 * INDEXES_OF_A_LIFE })
  recovered.restored(first.index, true)
  deliver(recovered, there)
  expect([recovered.state.answers, there.state.paid]).toEqual([[[1, 1]], [1]])
})

test('malformed batches of calls and replies are refused by name', () => {
  const live = bank(nodeBytes)
  const call = encodeCall('pay', 1, 0, nodeBytes)
  const noData = new Uint8Array([9, 9])
  for (const [name, input, reason] of [
    ['$receive', undefined, '$receive is reserved for calls between groups'],
    ['$receive', { from: 'shop', calls: [] }, '$receive is reserved for calls between groups'],
    ['$receive', { from: 'shop', calls: [['one', call]] }, '$receive is reserved for calls between groups'],
    [
      '$receive',
      {
        from: 'shop',
        calls: [
          [2, call],
          [1, call],
        ],
      },
      '$receive is reserved for calls between groups',
    ],
    ['$receive', { from: 'shop', calls: [[1, noData]] }, 'is not a call to such a machine'],
    ['$heard', null, '$heard is reserved for calls between groups'],
    ['$heard', { group: 'bank', answers: [[1, 'no']] }, '$heard is reserved for calls between groups'],
    ['$heard', { group: 'bank', answers: [[1, noData]] }, 'is not a call to such a machine'],
  ] as const) {
    const operation = encodeCall(name, input, 1, nodeBytes)
    expect(live.validateOperation(operation, 0, operation.length)).toContain(reason)
  }
  expect(() => decodeReply(noData, nodeBytes)).toThrow()
})
