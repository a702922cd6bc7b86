// Finds a route for an HTTP request to a server whose advertised address may not be reachable from this host.
// Connections that use the Coppice protocol find their routes from the servers' handshake messages
// (runtime/src/network/link/routes.ts), but HTTP has no such handshake.
import { within } from '@coppice/protocol'
import { systemClock, askHttp, type Connect } from '@coppice/runtime'

/**
 * How long to wait for a direct connection before asking another server to relay the request. A timeout is needed
 * because a firewall that drops packets causes no error.
 */
const RELAY_AFTER_MS = 1_000
const PROBE_TIMEOUT_MS = 2_000
const LOOPBACK = /^(127\.|localhost:|\[::1\])/

/** The addresses by which the operator has named the cluster. */
export interface Reach {
  /** The addresses of the config servers. If undefined, those of the cluster in the data directory are used. */
  readonly config: readonly string[] | undefined
  /** From the cluster's URL: maps an advertised address to the address to dial instead. */
  readonly addressMap?: Readonly<Record<string, string>> | undefined
  /** Set by the cluster's URL: true if the URL's addresses belong to proxies that terminate TLS. */
  readonly proxy?: boolean | undefined
}

export interface HttpRoute {
  /** Whether the connection leads to another server, which forwards the request. */
  readonly isRelayed: boolean
  readonly connect: Connect
}

/**
 * Returns the connection for a request to the server that advertises `address`. Rejects
 * if the server must be reached through a relay and no server relays to it.
 */
export async function routeTo(address: string, reach: Reach, connect: Connect): Promise<HttpRoute> {
  const { config = [], addressMap = {}, proxy = false } = reach
  const entries = config.map((entry) => entry.slice(entry.indexOf('=') + 1)).map((entry) => addressMap[entry] ?? entry)
  const mapped = addressMap[address] ?? address
  if (entries.length === 0 || entries.includes(mapped) || mapped !== address)
    return { isRelayed: false, connect: () => connect(mapped) }
  const ask = async (entry: string, of: string): Promise<number> =>
    (await askHttp(of, '/livez', () => connect(entry), { isRelayed: true, withinMs: PROBE_TIMEOUT_MS })).status
  const relayed = async (): Promise<HttpRoute> => {
    const relays = entries.map(async (entry) => {
      const status = await ask(entry, address)
      if (status !== 200) throw new Error(`${entry} does not relay to ${address} (HTTP status ${status})`)
      return { isRelayed: true, connect: () => connect(entry) }
    })
    return Promise.any(relays).catch(({ errors }: AggregateError) => Promise.reject(errors[0] as Error))
  }
  // Detects whether the user reaches the cluster through a forwarded port. In that case, a loopback address that the
  // cluster advertises could lead to another cluster on this host. An address that the user gave counts as forwarded if
  // the server that answers there does not know that address.
  const isForwarded = (): Promise<boolean> =>
    Promise.any(entries.map(async (entry) => (await ask(entry, entry)) === 404)).catch(() => false)
  if (proxy || (LOOPBACK.test(address) && (await isForwarded()))) return relayed()
  const socket = connect(address)
  const direct = { isRelayed: false, connect: () => socket }
  const connected = socket.then(() => direct)
  const first = await within(systemClock, RELAY_AFTER_MS, connected).catch(() => undefined)
  if (first !== undefined) return first
  // When no relay helps either, the caller waits for the direct connection and reports its error.
  const detour = relayed().catch(() => direct)
  const route = await Promise.race([connected.catch(() => detour), detour])
  if (route !== direct) socket.then((late) => late.destroy()).catch(() => undefined)
  return route
}
