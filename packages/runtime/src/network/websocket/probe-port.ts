// Probes whether a process listens at an address. The port of a killed process refuses connections immediately; that of
// an overloaded, stopped or partitioned process does not.
import { connect } from 'node:net'
import { lookup } from '../dns/lookup.ts'
import { endpointOf } from '../dns/own-addresses.ts'

const TIMEOUT_MS = 200

/** `silent`: the connection was neither accepted nor refused within the timeout. */
export type PortState = 'open' | 'refused' | 'silent'

/** Connects over TCP without sending anything. */
export function probePort(address: string, timeoutMs = TIMEOUT_MS): Promise<PortState> {
  const at = endpointOf(address)
  if (at === undefined) return Promise.resolve('silent')
  return new Promise((resolve) => {
    const socket = connect({ ...at, lookup })
    const end = (found: PortState): void => {
      socket.destroy()
      resolve(found)
    }
    socket.setTimeout(timeoutMs, () => end('silent'))
    socket.once('connect', () => end('open'))
    socket.once('error', (error: NodeJS.ErrnoException) => end(error.code === 'ECONNREFUSED' ? 'refused' : 'silent'))
  })
}
