// Parses cluster addresses: `coppice://host:port,host:port[/group][?ca=sha256:…]`, or a list of host:port. Errors name
// the invalid part and never repeat text that may be a secret.
import { parseHostPort, textOfHostPort } from './address.ts'
import { CoppiceError } from '../contracts/errors.ts'
import { DEFAULT_GROUP, isName, type GroupName } from '../cluster/ids.ts'
import { withoutSecrets } from './secrets.ts'

const SCHEME = 'coppice://'
const PROXY_SCHEME = 'coppice+wss://'
const PROXY_PORT = 443
const FORM = 'coppice://host:port,host:port/group?ca=sha256:…'

/** The parts of `coppice://host:port,host:port/group?ca=sha256:…#join-…`. */
export interface ClusterAddress {
  readonly configServers: readonly string[]
  readonly group: GroupName
  /** Fingerprints of the cluster's CAs, each `sha256:` and 64 hex digits. If present, the client uses TLS. */
  readonly ca?: readonly string[]
  /**
   * Maps an address that a server advertises to the address that the client dials instead:
   * `?map=ADVERTISED=REACHABLE,…`.
   */
  readonly addressMap?: Readonly<Record<string, string>>
  /** True if the addresses belong to proxies that terminate TLS: `coppice+wss://host[:port]`. */
  readonly proxy?: true
  /** The secret (`join-…`) with which a new host joins the cluster. Clients do not use this secret. */
  readonly join?: string
}

/** Parses a cluster URL. Throws an INVALID_ARGUMENT error that names the invalid part. */
export function parseClusterUrl(url: string): ClusterAddress {
  refuseUser(url)
  const proxy = url.startsWith(PROXY_SCHEME)
  if (!proxy && !url.startsWith(SCHEME)) throw wrong(`a cluster URL must start with ${SCHEME}: ${FORM}`)
  const [, list = '', path = '', query, join] = /^([^/?#]*)(?:\/([^?#]*))?(?:\?([^#]*))?(?:#(.*))?$/s.exec(
    url.slice((proxy ? PROXY_SCHEME : SCHEME).length),
  )!
  const group = path === '' ? DEFAULT_GROUP : path
  if (!isName(group)) throw wrong(`${quoted(group)} is not a valid group name (use 1–64 characters from a–z 0–9 . _ -)`)
  const hosts = list.split(',').map((host) => (proxy && /^[^:]+$|\]$/.test(host) ? `${host}:${PROXY_PORT}` : host))
  const address = { configServers: parseAddresses(hosts), group, ...(proxy ? { proxy } : {}) }
  return {
    ...address,
    ...(query === undefined || query === '' ? {} : parametersIn(query)),
    ...(join === undefined ? {} : { join: joinSecret(join) }),
  }
}

/** Checks a list of host:port and returns it without duplicates. */
export function parseAddresses(list: readonly string[]): readonly string[] {
  if (!Array.isArray(list) || !list.every((each) => typeof each === 'string'))
    throw wrong("expected a cluster URL ('coppice://host:port,host:port') or a list of host:port")
  const addresses = list.map((each) => each.trim()).filter((each) => each !== '')
  if (addresses.length === 0) throw wrong('no config server address was given')
  return [...new Set(addresses.map(dialable))]
}

/** Normalizes a fingerprint to `sha256:` and 64 lower-case hex digits. The input may have colons between the digits. */
export function parseFingerprint(text: string): string {
  const [, digits = ''] = /^sha256:([\da-f:]*)$/.exec(text.trim().toLowerCase()) ?? []
  const hex = digits.replaceAll(':', '')
  if (hex.length === 64) return `sha256:${hex}`
  throw wrong(
    `${quoted(text)} is not a CA fingerprint: expected sha256: and 64 hex digits, as printed by "coppice init"`,
  )
}

/** Validates the pairs of an address map, and normalizes each address to the form in which it is dialed. */
export function parseAddressMap(pairs: readonly (readonly string[])[]): Readonly<Record<string, string>> {
  if (pairs.some((pair) => pair.length !== 2))
    throw wrong('map: each entry must be ADVERTISED=REACHABLE, both host:port')
  return Object.fromEntries(pairs.map((pair) => pair.map((address) => dialable(address.trim()))))
}

function parametersIn(query: string): Pick<ClusterAddress, 'ca' | 'addressMap'> {
  const parts = query.replaceAll(/%(?:3a|2c|3d|5b|5d)/gi, decodeURIComponent).split('&')
  // The message does not quote the parameter, whose value may be a secret.
  if (parts.some((part) => !/^(ca|map)(=|$)/.test(part)))
    throw wrong(`"ca" and "map" are the only query parameters of a cluster URL: ${FORM}`)
  const valuesOf = (name: string): string[] =>
    parts.filter((part) => part.startsWith(name)).flatMap((part) => part.slice(name.length + 1).split(','))
  const [ca, map] = [valuesOf('ca'), valuesOf('map')]
  return {
    ...(ca.length === 0 ? {} : { ca: [...new Set(ca.map(parseFingerprint))] }),
    ...(map.length === 0 ? {} : { addressMap: parseAddressMap(map.map((entry) => entry.split('='))) }),
  }
}

function joinSecret(text: string): string {
  if (/^join-[\w-]+$/.test(text)) return text
  throw wrong('the text after "#" is not a join secret; a join secret starts with "join-"')
}

/** Validates an address, and adds the brackets of an IPv6 host if they are missing. */
function dialable(address: string): string {
  refuseUser(address)
  const at = parseHostPort(address)
  if (at !== undefined && at.port !== 0) return textOfHostPort(at)
  // The text after the colon may be a password rather than a port. The error message therefore shows that text only if
  // it is a number.
  const shown = /^.*:\d*$/.test(address) ? address : address.replace(/:.*$/s, ':…')
  throw wrong(`${quoted(shown)} is not host:port`)
}

function refuseUser(text: string): void {
  if (text.includes('@'))
    throw wrong(
      `a cluster URL cannot contain a user or a password ("…@"); pass an access token instead, for example as COPPICE_TOKEN`,
    )
}

function quoted(text: string): string {
  return JSON.stringify(withoutSecrets(text))
}

function wrong(message: string): Error {
  return new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}
