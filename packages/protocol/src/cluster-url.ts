// Addresses as users write them: `coppice://host:port,host:port[/group][?ca=sha256:…]`, or the list
// itself. Each mistake is named, and none of them shows what may be a secret.
import { parseHostPort, textOfHostPort } from './address.js'
import { CoppiceError } from './errors.js'
import { DEFAULT_GROUP, isName, type GroupName } from './ids.js'
import { withoutSecrets } from './secrets.js'

const SCHEME = 'coppice://'
const FORM = 'coppice://host:port,host:port/group?ca=sha256:…'

/** What `coppice://host:port,host:port/group?ca=sha256:…#join-…` says. */
export interface ClusterAddress {
  readonly configServers: readonly string[]
  readonly group: GroupName
  /**
   * Fingerprints of the cluster's CAs, `sha256:` and 64 hex digits each: it is reached by TLS. No
   * such field: without.
   */
  readonly ca?: readonly string[]
  /** The secret with which a machine joins, `join-…`. Clients have no use for it. */
  readonly join?: string
}

/** Throws INVALID_ARGUMENT naming the part that is wrong. */
export function parseClusterUrl(url: string): ClusterAddress {
  refuseUser(url)
  if (!url.startsWith(SCHEME)) throw wrong(`a cluster URL must start with ${SCHEME}: ${FORM}`)
  const [, list = '', path = '', query, join] = /^([^/?#]*)(?:\/([^?#]*))?(?:\?([^#]*))?(?:#(.*))?$/s.exec(
    url.slice(SCHEME.length),
  )!
  const group = path === '' ? DEFAULT_GROUP : path
  if (!isName(group)) throw wrong(`${quoted(group)} is not the name of a group (1–64 of a–z 0–9 . _ -)`)
  const address = { configServers: parseAddresses(list.split(',')), group }
  return {
    ...address,
    ...(query === undefined || query === '' ? {} : { ca: caIn(query) }),
    ...(join === undefined ? {} : { join: joinSecret(join) }),
  }
}

/** Checks a list of host:port and returns it without duplicates. */
export function parseAddresses(list: readonly string[]): readonly string[] {
  if (!Array.isArray(list) || !list.every((each) => typeof each === 'string'))
    throw wrong("expected a cluster URL ('coppice://host:port,host:port') or a list of host:port")
  const addresses = list.map((each) => each.trim()).filter((each) => each !== '')
  if (addresses.length === 0) throw wrong('no address of a config server is given')
  return [...new Set(addresses.map(dialable))]
}

/** `sha256:` and 64 lower-case digits; colons between digits may stand in the text. */
export function parseFingerprint(text: string): string {
  const [, digits = ''] = /^sha256:([\da-f:]*)$/.exec(text.trim().toLowerCase()) ?? []
  const hex = digits.replaceAll(':', '')
  if (hex.length === 64) return `sha256:${hex}`
  throw wrong(
    `${quoted(text)} is not a CA fingerprint: expected sha256: and 64 hex digits, as printed by "coppice init"`,
  )
}

function caIn(query: string): readonly string[] {
  const parts = query.split('&').map((part) => part.split('=', 2) as [string, string?])
  const stranger = parts.find(([name]) => name !== 'ca')
  // Its value may be anything.
  if (stranger !== undefined) throw wrong(`"ca" is the only query parameter of a cluster URL: ${FORM}`)
  const fingerprints = parts.flatMap(([, value = '']) => value.replaceAll(/%3a/gi, ':').split(/,|%2c/i))
  return [...new Set(fingerprints.map(parseFingerprint))]
}

function joinSecret(text: string): string {
  if (/^join-[\w-]+$/.test(text)) return text
  throw wrong('the text after "#" is not a join secret, which starts with join-')
}

/** With the brackets that an IPv6 address may have been written without. */
function dialable(address: string): string {
  refuseUser(address)
  const at = parseHostPort(address)
  if (at !== undefined && at.port !== 0) return textOfHostPort(at)
  // What stands where a port belongs may be a password.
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
