// One replicated state machine calls another: a seat is booked in one group and paid for in another. If the payment is
// declined, the seat is released. Every step is executed exactly once, even if servers die.
//
//   node examples/saga.mjs         starts its own cluster
import { setTimeout as sleep } from 'node:timers/promises'
import { startEmbedded } from 'coppice/embedded'
import { command, defineMachine, query } from 'coppice/machine'
import { z } from 'zod'

const payment = z.object({ who: z.string(), price: z.number().positive() })

const bank = defineMachine({
  name: 'bank',
  version: 1,
  initial: () => ({
    money: new Map([
      ['ada', 100],
      ['ben', 10],
    ]),
  }),
  commands: {
    pay: command(payment, (s, { who, price }) => {
      const left = (s.money.get(who) ?? 0) - price
      if (left < 0) throw new Error(`${who} has too little money`)
      s.money.set(who, left)
      return left
    }),
  },
  queries: { money: query((s) => s.money) },
})

const hall = defineMachine({
  name: 'hall',
  version: 1,
  initial: () => ({ free: 5, bookings: new Map() }),
  commands: {
    book: command(payment, (s, { who, price }, context) => {
      s.free--
      s.bookings.set(who, 'not paid yet')
      context.call('bank', 'pay', { who, price }, { then: 'paid' })
    }),
    // Handles the bank's answer: a result or an error, together with the input of the call.
    paid: command(z.object({ input: payment, error: z.any().optional() }), (s, { input: { who }, error }) => {
      if (error === undefined) return void s.bookings.set(who, 'paid')
      s.free++
      s.bookings.set(who, `given back: ${error.message}`)
    }),
  },
  queries: { all: query((s) => s) },
  invariant: (s) => s.free >= 0,
})

const cluster = await startEmbedded({ machine: hall, groups: { bank } })
const db = await cluster.connect({ timeout: '60s' })
const seats = db.machine(hall)
await seats.book({ who: 'ada', price: 30 })
await seats.book({ who: 'ben', price: 30 })
// The group's next primary continues where this one stopped.
await cluster.crash((await cluster.status()).primary)

let now = await seats.all()
while ([...now.bookings.values()].includes('not paid yet')) {
  await sleep(20)
  now = await seats.all()
}
for (const [who, how] of now.bookings) console.log(`${who}: ${how}`)
console.log('free seats:', now.free)
const accounts = (await cluster.connect({ group: 'bank', timeout: '60s' })).machine(bank)
console.log('money:', Object.fromEntries(await accounts.money()))
await cluster.close()
