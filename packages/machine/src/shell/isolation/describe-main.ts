// The program that loads a user's module for a server, and reports its machine. It imports little, to start quickly.
import { definitionIn } from '../definition-in.ts'
import { Channel, CHANNEL_FD, NO_BODY } from './frames.ts'

void definitionIn(process.argv[2]!)
  .then(
    ({ name, version }) => ({ name, version }),
    (error: Error | undefined) => ({ problem: error?.message ?? String(error) }),
  )
  .then((found) => {
    new Channel(CHANNEL_FD).write(found, NO_BODY)
    process.exit()
  })
