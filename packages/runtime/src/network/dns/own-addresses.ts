// Connects to the servers of this host at the address that they bind. The address that they advertise may belong to a NAT
// gateway that does not route packets back, or be a name that only other hosts resolve.
import { isEveryInterface, parseHostPort, type HostPort } from '@coppice/protocol'

/** Passes the addresses on to child processes, as the bound host followed by the advertised addresses. */
const VARIABLE = 'COPPICE_OWN_ADDRESSES'

let own = process.env[VARIABLE]?.split(' ') ?? []

/**
 * From now on, this process connects to the `advertised` addresses at the host `bind`. Returns the environment with
 * which a child process does the same.
 */
export function reachLocally(advertised: readonly string[], bind: string): Readonly<Record<string, string>> {
  own = [localHostOf(bind), ...advertised]
  return { [VARIABLE]: own.join(' ') }
}

/** The host at which a local process reaches a server that binds `bind`. */
export function localHostOf(bind: string): string {
  // A socket that is bound to :: accepts IPv4 too, and not every host has ::1.
  return isEveryInterface(bind) ? '127.0.0.1' : bind
}

/** The host and the port at which to connect to `address`, or undefined if that is not HOST:PORT. */
export function endpointOf(address: string): HostPort | undefined {
  const at = parseHostPort(address)
  return at !== undefined && own.includes(address, 1) ? { host: own[0]!, port: at.port } : at
}
