// Exports of earlier releases that the servers no longer use.
import type { IncomingMessage } from '../http/node-types.js'

/**
 * Whether a request with a JSON body comes from a page of this server, or from a program that is no browser.
 * @deprecated The router checks the origin of every request, and also knows the server's names and allowed origins.
 * @internal
 */
export function isOwnPage({ headers }: IncomingMessage): boolean {
  const { origin, host } = headers
  if (headers['content-type'] !== 'application/json') return false
  if (headers['sec-fetch-site'] === 'same-origin') return true
  return origin === undefined || (URL.canParse(origin) && new URL(origin).host === host)
}
