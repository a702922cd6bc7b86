// Ends an outgoing TLS handshake for which nobody waits any longer.
import { constants } from 'node:os'
import { whenAborted } from '@coppice/protocol'
import type { Socket } from '../../process/node-types.ts'
import { clearTimeout, setTimeout } from '../../process/time/timers.ts'

const TIMEOUT_MS = 3_000

/**
 * A link has its own timeout, and passes a `signal` that is aborted when the link ends. Any other handshake gets
 * TIMEOUT_MS.
 */
export function limitHandshake(socket: Socket, signal?: AbortSignal): void {
  const end = (): void => {
    const problem = signal === undefined ? `did not finish within ${TIMEOUT_MS / 1_000} s` : 'was cancelled'
    // Like an error of the operating system, this one is no bug, so commands print no stack trace for it.
    socket.destroy(Object.assign(new Error(`the TLS handshake ${problem}`), { errno: -constants.errno.ETIMEDOUT }))
  }
  const timer = signal === undefined ? setTimeout(end, TIMEOUT_MS) : undefined
  const unlisten = whenAborted(signal, end)
  const release = (): void => {
    clearTimeout(timer)
    unlisten()
    socket.off('secureConnect', release).off('close', release)
  }
  socket.once('secureConnect', release).once('close', release)
  if (signal?.aborted === true) end()
}
