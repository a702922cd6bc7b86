// HOST:PORT: as people write it, as it can be dialed, and which addresses lead nobody anywhere.

/** A host and a port of it. An IPv6 host has no brackets here. */
export interface HostPort {
  readonly host: string
  readonly port: number
}

const HIGHEST_PORT = 65_535
const HIGHEST_BYTE = 255

/**
 * The parts of HOST:PORT; an IPv6 address may stand with or without its brackets. undefined: it is
 * no address.
 */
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

/**
 * Whether who listens on `host` listens on all interfaces. Dialed, it leads each machine to itself.
 */
export function isEveryInterface(host: string): boolean {
  return host === '0.0.0.0' || /^[0:]*::[0:]*$/.test(host)
}

/** Why other machines cannot dial an address; undefined: they may try. */
export function dialProblem(address: string): string | undefined {
  const at = parseHostPort(address)
  if (at === undefined) return `${JSON.stringify(address)} is not host:port`
  if (isEveryInterface(at.host)) return `${address} is a wildcard address, which other hosts cannot connect to`
  if (at.host.includes('*') || isGroupAddress(at.host)) return `${address} is a multicast or broadcast address`
  if (at.port === 0) return `${address} has no port`
  if (at.host.includes('%')) return `${address} is valid on one host only`
  return undefined
}

/**
 * What is wrong with the option `advertise` of a server, with what mends it.
 * @internal
 */
export function advertiseProblem(address: string): string | undefined {
  const problem = dialProblem(address)
  return problem === undefined ? undefined : `advertise: ${problem}; name the address at which others reach this server`
}

/** Multicast or broadcast: no connection can be made to it. */
function isGroupAddress(host: string): boolean {
  return /^(22[4-9]|23\d)(\.\d+){3}$|^255\.255\.255\.255$|^ff[\da-f]{2}:/i.test(host)
}

/** What a URL takes for a host: its last label is a number in an IPv4 address alone. */
function isHostName(host: string): boolean {
  if (/[\s/@?#\\%<>^|"`{}]/.test(host)) return false
  const labels = host.split('.')
  if (!/^\d+$/.test(labels.at(-1)!)) return true
  return labels.length <= 4 && labels.every((each) => /^\d+$/.test(each) && Number(each) <= HIGHEST_BYTE)
}

/**
 * Eight groups, of which one row of zeros may be left out; the last two may be written as an IPv4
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
