// The browser entry of @coppice/runtime, limited to what clients need. `browser` in package.json lists the files that
// are replaced.
import { CoppiceError } from '@coppice/protocol'

export { holdProcess, systemClock } from './process/time/clock.ts'
export { wsDialer } from './network/link/dialer.ts'
export { nodeText } from './process/browser/bytes.ts'
export { randomId, randomSecret, systemRandom } from './process/browser/random.ts'
export { diagnostics, environment, newAsyncContext, processName } from './process/browser/this-process.ts'
export { ClusterChoice } from './network/link/cluster-choice.ts'
export { Routes } from './network/link/routes.ts'
export { secureDial, secureDial as proxyDial } from './network/browser/web-socket.ts'

/**
 * Finds the certificate headers in a PEM text, so that callers can tell whether it contains any certificates. The
 * certificates are not parsed, because the browser does the verification itself.
 */
export function certificatesIn(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----/g) ?? []
}

/** Throws: access tokens are created by an operator, not in a browser. */
export function tokenHash(): string {
  const message = 'tokens cannot be created in a browser; use "coppice token create"'
  throw new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}
