// Decides which web pages may connect to a server. This check is needed because a browser lets any page reach every
// server that its user can reach, including servers on loopback. The browser sends the page's origin with the request.
import { isIP } from 'node:net'
import type { IncomingHttpHeaders } from 'node:http'

/** The reason why a page's request is refused, in one line. Undefined if it is allowed or does not come from a page. */
export function originRefusal(headers: IncomingHttpHeaders, allowed: readonly string[] = []): string | undefined {
  const { origin, host } = headers
  if (origin === undefined || allowed.includes(origin) || isOwn(origin, host)) return undefined
  return `the origin ${origin.slice(0, 100)} may not connect to this server unless --allow-origin lists it`
}

/** Whether the Host header is an IP address, `localhost`, or the host name of an allowed origin. */
export function isOwnName({ host }: IncomingHttpHeaders, allowed: readonly string[] = []): boolean {
  if (host === undefined || !URL.canParse(`http://${host}`)) return false
  return isAddress(host) || allowed.some((origin) => URL.canParse(origin) && new URL(origin).host === host)
}

function isOwn(origin: string, host: string | undefined): boolean {
  return URL.canParse(origin) && host !== undefined && new URL(origin).host === host && isAddress(host)
}

/**
 * Whether `host` is an IP address or `localhost`. Any other host name cannot be trusted, because its owner can point
 * the name at this server after a web page has loaded (DNS rebinding).
 */
function isAddress(host: string): boolean {
  const name = new URL(`http://${host}`).hostname.replace(/^\[|\]$/g, '')
  return name === 'localhost' || isIP(name) !== 0
}
