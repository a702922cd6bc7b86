// Parses and formats HOST:PORT, and detects addresses that other hosts cannot dial.

/** A host and a port. An IPv6 host has no brackets here. */
export interface HostPort {
  readonly host: string
  readonly port: number
}

const HIGHEST_PORT = 65_535
const HIGHEST_BYTE = 255

/** Parses HOST:PORT, or returns undefined if it is invalid. The brackets of an IPv6 address are optional. */
export function parseHostPort(text: string): HostPort | undefined {
  const found = /^(?:\[([^[\]]+)\]|([^[\]]+)):(\d{1,5})$/.exec(text)
  if (found === null) return undefined
  const [, bracketed, bare = ''] = found
  const host = bracketed ?? bare
  const port = Number(found[3])
  const valid = bracketed !== undefined || host.includes(':') ? isIPv6(host) : isHostName(host)
  return valid && port <= HIGHEST_PORT ? { host, port } : undefined
}

/** HOST:PORT with the brackets that an IPv6 address needs. */
export function textOfHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** The host of HOST:PORT. An address of a transport without TCP counts as a host of its own. */
export function hostOfAddress(address: string): string {
  return parseHostPort(address)?.host.toLowerCase() ?? address
}

/** Whether `host` is an address or a name that leads only to the machine on which it is used. */
export function isLoopback(host: string): boolean {
  return /^((.+\.)?localhost|::1|(::ffff:)?127(\.\d+){1,3})$/i.test(host)
}

/**
 * Whether `host` is a wildcard address, such as 0.0.0.0. A server that listens on a wildcard address uses all
 * interfaces. A host that connects to a wildcard address reaches only itself.
 */
export function isEveryInterface(host: string): boolean {
  return host === '0.0.0.0' || /^[0:]*::[0:]*$/.test(host)
}

/** The reason why other hosts cannot dial an address, or undefined if it may be reachable. */
export function dialProblem(address: string): string | undefined {
  const at = parseHostPort(address)
  if (at === undefined) return `${JSON.stringify(address)} is not host:port`
  if (isEveryInterface(at.host)) return `${address} is a wildcard address, which other hosts cannot connect to`
  if (at.host.includes('*') || isGroupAddress(at.host)) return `${address} is a multicast or broadcast address`
  if (at.port === 0) return `${address} has no port`
  if (at.host.includes('%')) return `${address} can be reached only from its own host`
  return undefined
}

/** Validates a server's `advertise` option. Returns a message with the problem and its remedy, or undefined. */
export function advertiseProblem(address: string): string | undefined {
  const problem = dialProblem(address)
  return problem === undefined
    ? undefined
    : `advertise: ${problem}; give the address at which other hosts reach this server`
}

/** Whether `host` is a multicast or broadcast address. No connection can be made to such an address. */
function isGroupAddress(host: string): boolean {
  return /^(22[4-9]|23\d)(\.\d+){3}$|^255\.255\.255\.255$|^ff[\da-f]{2}:/i.test(host)
}

/** Whether `host` is valid as the host of a URL. The last label may be a number only in an IPv4 address. */
function isHostName(host: string): boolean {
  if (/[\s/@?#\\%<>^|"`{}]/.test(host)) return false
  const labels = host.split('.')
  if (!/^\d+$/.test(labels.at(-1)!)) return true
  return labels.length <= 4 && labels.every((each) => /^\d+$/.test(each) && Number(each) <= HIGHEST_BYTE)
}

/**
 * An IPv6 address has eight groups. One run of zeros may be omitted, and the last two groups may be written as an IPv4
 * address.
 */
function isIPv6(text: string): boolean {
  const [address = '', zone] = text.split('%')
  if (zone === '') return false
  const halves = address.split('::')
  const groups = halves.flatMap((half) => (half === '' ? [] : half.split(':')))
  const last = groups.at(-1) ?? ''
  const asIPv4 = last.includes('.')
  if (asIPv4 && (last.split('.').length !== 4 || !isHostName(last))) return false
  if (!(asIPv4 ? groups.slice(0, -1) : groups).every((group) => /^[\da-f]{1,4}$/i.test(group))) return false
  const count = groups.length + (asIPv4 ? 1 : 0)
  return halves.length === 1 ? count === 8 : halves.length === 2 && count < 8
}
