// The first version of the state machine in this release's data directory.
import { command, defineMachine, query } from '@coppice/machine'
import * as z from 'zod'

export const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ orders: new Map(), ticks: 0 }),
  commands: {
    order: command(z.object({ item: z.string() }), (state, { item }, context) => {
      const id = context.id()
      state.orders.set(item, { id, lot: context.random(), at: new Date(context.now) })
      context.emit('mail', { item })
      return state.orders.get(item)
    }),
    startClock: command((_state, _input, context) => void context.every('2s', 'tick')),
    tick: command((state) => void state.ticks++),
  },
  queries: { state: query((state) => state) },
})
