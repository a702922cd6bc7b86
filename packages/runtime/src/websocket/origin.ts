// Which web pages may speak with a server. A browser says whose page it is that connects, and lets
// any page reach whatever its user can reach, servers on loopback included.
import { isIP } from 'node:net'
import type { IncomingHttpHeaders } from 'node:http'

/** Why the page that sends a request is not heard, in one line; undefined: it is, or it is no page. */
export function originRefusal(headers: IncomingHttpHeaders, allowed: readonly string[] = []): string | undefined {
  const { origin, host } = headers
  if (origin === undefined || allowed.includes(origin) || isOwn(origin, host)) return undefined
  return `the origin ${origin.slice(0, 100)} may not connect to this server unless --allow-origin lists it`
}

/** Whether the server is called by an address, or by a name whose pages may speak with it. */
export function isOwnName({ host }: IncomingHttpHeaders, allowed: readonly string[] = []): boolean {
  if (host === undefined || !URL.canParse(`http://${host}`)) return false
  return isAddress(host) || allowed.some((origin) => URL.canParse(origin) && new URL(origin).host === host)
}

function isOwn(origin: string, host: string | undefined): boolean {
  return URL.canParse(origin) && host !== undefined && new URL(origin).host === host && isAddress(host)
}

/**
 * The name of a host proves nothing: whoever owns the name lets it lead here, once their page is
 * loaded.
 */
function isAddress(host: string): boolean {
  const name = new URL(`http://${host}`).hostname.replace(/^\[|\]$/g, '')
  return name === 'localhost' || isIP(name) !== 0
}
