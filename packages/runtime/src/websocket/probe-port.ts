// Whether anybody listens at an address. A process that was killed leaves a port that refuses at once; one
// that is overloaded, stopped or cut off does not.
import { parseHostPort } from '@coppice/protocol'
import { connect } from 'node:net'
import { lookup } from '../dns/lookup.js'

const TIMEOUT_MS = 200

/** `silent`: neither, in this time. */
export type Knock = 'open' | 'refused' | 'silent'

/** Connects over TCP, and says nothing. */
export function knockAt(address: string): Promise<Knock> {
  const at = parseHostPort(address)
  if (at === undefined) return Promise.resolve('silent')
  return new Promise((resolve) => {
    const socket = connect({ ...at, lookup })
    const end = (found: Knock): void => {
      socket.destroy()
      resolve(found)
    }
    socket.setTimeout(TIMEOUT_MS, () => end('silent'))
    socket.once('connect', () => end('open'))
    socket.once('error', (error: NodeJS.ErrnoException) => end(error.code === 'ECONNREFUSED' ? 'refused' : 'silent'))
  })
}
