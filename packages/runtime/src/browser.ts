// @coppice/runtime as browsers get it: what clients need. `browser` in package.json names the files
// that others take the place of.
import { CoppiceError } from '@coppice/protocol'

export { holdProcess, systemClock } from './time/clock.js'
export { wsDialer } from './link/dialer.js'
export { nodeText } from './browser/bytes.js'
export { randomId, randomSecret, systemRandom } from './browser/random.js'
export { environment, processName } from './browser/this-process.js'
export { Routes } from './link/routes.js'
export { secureDial, secureDial as proxyDial } from './browser/web-socket.js'

/** Only whether there are any: the browser judges certificates by itself. */
export function certificatesIn(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----/g) ?? []
}

/** What goes into a table of tokens is made by an operator. */
export function tokenHash(): string {
  const message = 'tokens cannot be created in a browser; use "coppice token create"'
  throw new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}
