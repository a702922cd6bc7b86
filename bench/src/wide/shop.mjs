// The machine of the rows in rows/machine.mjs. The benchmark copies this file beside the installed package.
import { command, defineMachine, query } from 'coppice/machine'
import { z } from 'zod'

const entry = z.object({ id: z.number() })
const renaming = z.object({ from: z.number(), to: z.number() })
const span = z.object({ start: z.number(), end: z.number() })

const userOf = (id) => ({
  id,
  name: `User ${id}`,
  email: `user${id}@example.com`,
  roles: ['reader', 'writer'],
  visits: id % 97,
  active: true,
})

function visitsOf(state) {
  let sum = 0
  for (const user of state.map.values()) sum += user.visits
  return sum
}

export const shop = defineMachine({
  name: 'shop',
  version: 1,
  initial: () => ({ few: new Map(), map: new Map(), object: {}, array: [], sum: 0 }),
  commands: {
    put: command(entry, (state, { id }) => void state.few.set(id % 256, userOf(id))),
    fill: command(span, (state, { start, end }) => {
      for (let id = start; id < end; id++) {
        state.map.set(id, userOf(id))
        state.object[`u${id}`] = id
        state.array.push(id)
      }
    }),
    visit: command(entry, (state, { id }) => ++state.map.get(id).visits),
    rename: command(renaming, (state, { from, to }) => {
      delete state.object[`u${from}`]
      state.object[`u${to}`] = from
    }),
    rotate: command((state) => state.array.push(state.array.shift())),
    addLogo: command((state) => void (state.logo = new Uint8Array(16))),
    audit: command((state) => (state.sum = visitsOf(state))),
  },
  queries: {
    get: query(entry, (state, { id }) => state.few.get(id % 256)),
    size: query((state) => state.map.size),
    visits: query(visitsOf),
  },
})
