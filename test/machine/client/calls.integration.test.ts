// One replicated machine calls another: its replicas do that, and the next primary goes on.
import { startEmbedded } from '@coppice/embedded'
import { command, defineMachine, query } from '@coppice/machine'
import { expect, test } from 'vitest'
import { z } from 'zod'

const order = z.object({ n: z.number() })

const bank = defineMachine({
  name: 'bank',
  version: 1,
  initial: () => ({ paid: [] }),
  commands: {
    pay: command(order, (s: { paid: number[] }, { n }) => {
      if (n < 0) throw Object.assign(new Error('nobody pays that'), { code: 'REFUSED' })
      return s.paid.push(n)
    }),
  },
  queries: { paid: query((s: { paid: number[] }) => s.paid) },
})

interface Answer {
  readonly input: unknown
  readonly result?: unknown
  readonly error?: { readonly name: string; readonly message: string; readonly code?: string }
}
const call = z.object({ group: z.string(), name: z.string(), input: z.any(), then: z.string().optional() })

const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ answers: [], isOpen: false }),
  commands: {
    call: command(call, (_, { group, name, input, then }, context) => {
      context.call(group, name, input, then === undefined ? {} : { then })
    }),
    hear: command(z.any(), (s: { answers: Answer[] }, answer: Answer) => {
      s.answers.push(answer)
    }),
    hearWhenOpen: command(z.any(), (s: { answers: Answer[]; isOpen: boolean }, answer: Answer) => {
      if (!s.isOpen) throw new Error('closed')
      s.answers.push(answer)
    }),
    open: command((s: { isOpen: boolean }) => {
      s.isOpen = true
    }),
  },
  queries: { answers: query((s: { answers: Answer[] }) => s.answers) },
})

async function opened() {
  const cluster = await startEmbedded({ machine: shop, groups: { bank } })
  const [db, there] = await Promise.all([
    cluster.connect({ timeout: '60s' }),
    cluster.connect({ group: 'bank', timeout: '60s' }),
  ])
  const calls = db.machine(shop)
  const answers = async (count: number) => {
    let all = await calls.answers()
    while (all.length < count) all = await calls.answers()
    return all
  }
  return { cluster, db, there, calls, answers }
}

test('calls between groups run once and in order while the primaries of both groups crash', async () => {
  const { cluster, db, there, calls, answers } = await opened()
  const all = Array.from({ length: 30 }, (_, n) => n)
  for (const n of all) {
    await calls.call({ group: 'bank', name: 'pay', input: { n }, then: 'hear' })
    if (n === 10) await cluster.crash(db.clerk.configuration!.members[0]!)
    if (n === 20) await cluster.crash(there.clerk.configuration!.members[0]!)
  }
  expect(await answers(all.length)).toEqual(all.map((n) => ({ input: { n }, result: n + 1 })))
  expect(await there.machine(bank).paid()).toEqual(all)
  await cluster.close()
})

test('a refused call reaches its continuation, or becomes a dead effect', async () => {
  const { cluster, db, there, calls, answers } = await opened()
  const refused = { group: 'bank', name: 'pay', input: { n: -1 } }
  await calls.call({ ...refused, then: 'hear' })
  await calls.call({ ...refused, name: 'rob', then: 'hear' })
  await calls.call({ ...refused, input: { n: 'one' }, then: 'hear' })
  expect(await answers(3)).toMatchObject([
    { input: { n: -1 }, error: { name: 'Error', message: 'nobody pays that', code: 'REFUSED' } },
    { error: { message: 'machine bank/1 has no command "rob"', code: 'UNKNOWN_COMMAND' } },
    { error: { message: expect.stringContaining('pay: n: '), code: 'INVALID_ARGUMENT' } },
  ])
  await expect(calls.call({ ...refused, group: 'No Bank' })).rejects.toThrow('"No Bank" is not a valid group name')
  await expect(calls.call({ ...refused, then: 'listen' })).rejects.toThrow('there is no command listen')

  await calls.call(refused)
  await calls.call({ ...refused, input: { n: 7 }, then: 'hearWhenOpen' })
  let dead = await shop.deadEffects(db)
  while (dead.length < 2) dead = await shop.deadEffects(db)
  expect(dead).toMatchObject([
    { name: '$call', payload: { group: 'bank', command: 'pay', input: { n: -1 } }, error: 'nobody pays that' },
    { name: '$call', payload: { command: 'hearWhenOpen' }, error: 'closed' },
  ])
  await calls.open()
  expect(await shop.retryDeadEffects(db, [dead[1]!.id])).toBe(1)
  expect((await answers(4)).at(-1)).toEqual({ input: { n: 7 }, result: 1 })
  expect(await there.machine(bank).paid()).toEqual([7])
  await cluster.close()
})

test('a call waits for an unavailable group, and fails if the group does not exist', async () => {
  const { cluster, there, calls, answers } = await opened()
  const members = there.clerk.configuration!.members
  for (const id of members) await cluster.crash(id)
  await calls.call({ group: 'bank', name: 'pay', input: { n: 1 }, then: 'hear' })
  await calls.call({ group: 'bakery', name: 'bake', input: {}, then: 'hear' })
  expect(await answers(1)).toMatchObject([{ error: { code: 'NOT_FOUND', message: 'the cluster has no group bakery' } }])
  for (const id of members) await cluster.restart(id)
  expect((await answers(2)).at(-1)).toEqual({ input: { n: 1 }, result: 1 })
  await cluster.close()
})
