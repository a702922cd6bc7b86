// Auctions that end automatically: each bid restarts the timer of its lot, and the lot is sold when the timer fires.
// The timer is part of the replicated state, so it fires even if its server dies.
//
//   node examples/auction.mjs      starts its own cluster
import { setTimeout as sleep } from 'node:timers/promises'
import { startEmbedded } from 'coppice/embedded'
import { command, defineMachine, query } from 'coppice/machine'
import { z } from 'zod'

const auctions = defineMachine({
  name: 'auctions',
  version: 1,
  initial: () => ({ lots: new Map() }),
  commands: {
    offer: command(z.object({ lot: z.string(), least: z.number() }), (s, { lot, least }, context) => {
      s.lots.set(lot, { price: least, bidder: null, isOpen: true, clock: context.after('5s', 'end', { lot }) })
    }),
    bid: command(z.object({ lot: z.string(), who: z.string(), price: z.number() }), (s, bid, context) => {
      const lot = s.lots.get(bid.lot)
      if (lot?.isOpen !== true) throw new Error(`${bid.lot} is not for sale`)
      if (bid.price <= lot.price) return `${bid.who} must bid more than ${lot.price}`
      context.cancel(lot.clock)
      Object.assign(lot, { price: bid.price, bidder: bid.who, clock: context.after('1s', 'end', { lot: bid.lot }) })
      return `${bid.who} leads with ${bid.price}`
    }),
    end: command(z.object({ lot: z.string() }), (s, { lot }) => {
      s.lots.get(lot).isOpen = false
    }),
  },
  queries: { lots: query((s) => s.lots) },
})

const cluster = await startEmbedded({ machine: auctions })
const db = await cluster.connect({ timeout: '60s' })
const house = db.machine(auctions)
await Promise.all([house.offer({ lot: 'clock', least: 10 }), house.offer({ lot: 'vase', least: 50 })])
// Calls are executed in the order in which they are made.
const answers = await Promise.all([
  house.bid({ lot: 'clock', who: 'ada', price: 20 }),
  house.bid({ lot: 'clock', who: 'ben', price: 15 }),
  house.bid({ lot: 'clock', who: 'ben', price: 25 }),
])
for (const answer of answers) console.log(answer)
await cluster.crash((await cluster.status()).primary)

let lots = await house.lots()
while ([...lots.values()].some(({ isOpen }) => isOpen)) {
  await sleep(100)
  lots = await house.lots()
}
for (const [lot, { bidder, price }] of lots)
  console.log(bidder === null ? `${lot}: nobody wanted it` : `${lot}: sold to ${bidder} for ${price}`)
await house.bid({ lot: 'clock', who: 'ada', price: 100 }).catch(({ message }) => console.log(`too late: ${message}`))
await cluster.close()
