// The user-defined state machine of scenario.mjs.
import { command, defineMachine } from 'coppice/machine'

export const seats = defineMachine({
  name: 'seats',
  version: 1,
  initial: () => ({ taken: 0 }),
  commands: { take: command((state) => ++state.taken) },
  queries: {},
})
