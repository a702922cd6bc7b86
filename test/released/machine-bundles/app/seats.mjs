// The bundle beside this directory was compiled from this module. Several names collide with names inside Coppice.
import { format } from 'node:util'
import { command, defineMachine, query } from '@coppice/machine'
import { clamp } from 'limits'
import { z } from 'zod'
import { priceOf, receiptOf } from './prices.cjs'

const guard = 10
const version = 1

export const seats = defineMachine({
  name: 'seats',
  version,
  initial: () => ({ free: 100 }),
  commands: {
    take: command(z.object({ n: z.number() }), (state, { n }) => {
      const bytes = clamp(n, guard)
      state.free -= bytes
      return { bytes, price: priceOf(bytes), receipt: receiptOf(format('v1 %d', bytes)) }
    }),
  },
  queries: { free: query((state) => state.free) },
})
