// Decides which web pages may use a server. This check is needed because a browser lets any page reach every server
// that its user can reach, including servers on loopback. No other file reads Origin or Sec-Fetch-Site.
import { isIP } from 'node:net'
import type { IncomingMessage } from '../../process/node-types.ts'

/** What a server knows about its own names and about other pages. */
export interface OriginPolicy {
  readonly allowOrigins: readonly string[]
  /** Whether the server's certificate has a host name. */
  readonly hasName: (name: string) => boolean
  readonly needsToken: () => boolean
}

type Request = Pick<IncomingMessage, 'method' | 'url' | 'headers'>

/**
 * Classifies the sender of a request. `own` is a page of this server, or a program that is no browser. `allowed` may do
 * everything except the dashboard's actions, and `foreign` is refused.
 */
export function senderOf(request: Request, policy: OriginPolicy): 'own' | 'allowed' | 'foreign' {
  const { origin, host, upgrade, 'sec-fetch-site': site } = request.headers
  const isRead = request.method === 'GET' || request.method === 'HEAD'
  // A WebSocket has another scheme than its page, so only its Origin header counts against it.
  const isCrossOrigin = upgrade === undefined && (site === 'cross-site' || site === 'same-site')
  // Other sites may link to the dashboard. They cannot read the response.
  if (origin === undefined) return !isCrossOrigin ? 'own' : isRead ? 'allowed' : 'foreign'
  const page = URL.canParse(origin) ? new URL(origin) : undefined
  const isListed = policy.allowOrigins.includes(origin)
  if (page !== undefined && page.host === host && !isCrossOrigin && (isListed || isTrusted(host, policy))) return 'own'
  // A proxy may replace the Host header, but the browser's verdict passes through it. DNS rebinding also gets this
  // verdict, but has neither a token nor a name that the server knows.
  if (site === 'same-origin' && (isListed || policy.needsToken() || isOwnName(request, policy))) return 'own'
  if (site === undefined && page !== undefined && getsNoVerdict(page)) {
    // If the listed page is not the dashboard, its browser holds back the dashboard's actions (see `requireOwnPage`).
    if (isListed) return 'own'
    // Module scripts carry an Origin even from their own page. They hold no data, and the page needs them to show errors.
    if (isRead && upgrade === undefined && /^\/page\/[\w./-]+\.js$/.test(request.url ?? '')) return 'allowed'
  }
  return isListed ? 'allowed' : 'foreign'
}

/** The reason why a foreign page is refused, in one line. */
export function originRefusal({ headers: { origin = 'of another site' } }: Request): string {
  return `the origin ${origin.slice(0, 100)} may not connect to this server unless --allow-origin lists it`
}

/** Whether the Host header is a trusted host, or the host of an allowed origin. */
export function isOwnName({ headers: { host } }: Request, policy: OriginPolicy): boolean {
  if (host === undefined) return false
  const name = nameIn(`http://${host}`)
  // Ports are not compared, because a proxy may pass on the name alone.
  return isTrusted(host, policy) || (name !== undefined && policy.allowOrigins.some((each) => nameIn(each) === name))
}

/**
 * Whether `host` is an IP address, `localhost` or a name in the server's certificate. Any other host name cannot be
 * trusted, because its owner can point the name at this server after a web page has loaded (DNS rebinding).
 */
function isTrusted(host: string, { hasName }: OriginPolicy): boolean {
  const name = nameIn(`http://${host}`)
  return name !== undefined && (name === 'localhost' || isIP(name) !== 0 || hasName(name))
}

/** Browsers send Sec-Fetch-Site only over HTTPS and to loopback. */
function getsNoVerdict({ protocol, hostname }: URL): boolean {
  return protocol === 'http:' && !/^((.+\.)?localhost|127\.[\d.]+|\[::1\])$/.test(hostname)
}

function nameIn(url: string): string | undefined {
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : undefined
}
