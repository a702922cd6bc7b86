// The machine of the tests: seats that are held for a minute.
import { command, defineMachine, query } from '@coppice/machine'
import { z } from 'zod'

interface Seats {
  free: number
  holds: Map<string, { until: number; notes: string[]; timer: string }>
  log: string[]
}

const who = z.object({ who: z.string() })

export const seats = defineMachine({
  name: 'seats',
  version: 1,
  initial: (): Seats => ({ free: 3, holds: new Map(), log: [] }),
  commands: {
    hold: command(who, (s: Seats, { who }, c) => {
      if (s.free === 0 || s.holds.has(who)) return { ok: false as const }
      s.free--
      const hold = { until: c.now + 60_000, notes: [] as string[], timer: c.after('60s', 'release', { who }) }
      s.holds.set(who, hold)
      hold.notes.push('held')
      c.publish(`seats/${who}`, { free: s.free })
      return { ok: true as const, until: hold.until }
    }),
    release: command(who, (s: Seats, { who }, c) => {
      const hold = s.holds.get(who)
      if (hold === undefined) return false
      c.cancel(hold.timer)
      s.holds.delete(who)
      s.free++
      s.log.push(who)
      return true
    }),
    breakAll: command((s: Seats) => {
      s.free = 0
      s.holds.clear()
      s.log.length = 0
      throw Object.assign(new Error('nobody may do that'), { code: 'NOT_ALLOWED' })
    }),
    oversell: command((s: Seats) => {
      s.free -= 100
    }),
    sloppy: command((s: Seats) => {
      s.free = performance.now()
    }),
  },
  queries: {
    free: query((s: Seats) => s.free),
    holders: query((s: Seats) => [...s.holds.keys()]),
    all: query((s: Seats) => s),
    cheat: query((s: Seats) => {
      s.free = 1_000
    }),
  },
  invariant: (s) => s.free >= 0,
})
