// The state machine: its initial state, commands and queries.
import { command, defineMachine, query } from 'coppice/machine'
import { z } from 'zod'

const guest = z.object({ who: z.string().min(1) })

export const seats = defineMachine({
  name: 'seats',
  version: 1,
  initial: () => ({ free: 3, holds: new Map() }),
  commands: {
    // Holds a seat, and sets a timer that releases it after a minute.
    hold: command(guest, (state, { who }, context) => {
      if (state.free === 0 || state.holds.has(who)) return false
      state.free--
      state.holds.set(who, context.after('60s', 'release', { who }))
      context.publish('free', state.free)
      return true
    }),
    release: command(guest, (state, { who }, context) => {
      const timer = state.holds.get(who)
      if (timer === undefined) return
      context.cancel(timer)
      state.holds.delete(who)
      state.free++
      context.publish('free', state.free)
    }),
  },
  queries: { free: query((state) => state.free) },
  invariant: (state) => state.free >= 0,
})
