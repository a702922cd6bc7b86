// A user-defined state machine that does the same work as a put.
import { command, defineMachine } from '@coppice/machine'
import { z } from 'zod'

interface Shelf {
  readonly values: Map<string, string>
}

export const shelf = defineMachine({
  name: 'shelf',
  version: 1,
  initial: (): Shelf => ({ values: new Map() }),
  commands: {
    put: command(z.object({ key: z.string(), value: z.string() }), ({ values }: Shelf, { key, value }) => {
      values.set(key, value)
    }),
  },
})
