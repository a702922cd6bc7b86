// The third version, which adds refunds.
import { command, defineMachine, query } from '@coppice/machine'
import * as z from 'zod'

export const shop = defineMachine({
  name: 'shop',
  version: 3,
  initial: () => ({ orders: new Map(), ticks: 0, sold: 0, refunds: [] }),
  commands: {
    order: command(z.object({ item: z.string() }), (state, { item }, context) => {
      state.orders.set(item, { id: context.id(), lot: context.random(), at: new Date(context.now) })
      context.emit('mail', { item })
      return state.orders.get(item)
    }),
    sell: command((state) => ++state.sold),
    refund: command(z.string(), (state, item, context) => {
      state.refunds.push(item)
      return context.id()
    }),
    tick: command((state) => void state.ticks++),
  },
  queries: { state: query((state) => state) },
  upgrade: { 2: (old) => ({ ...old, sold: 0 }), 3: (old) => ({ ...old, refunds: [] }) },
})
