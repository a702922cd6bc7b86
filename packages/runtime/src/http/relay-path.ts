// The path with which a request asks a server to pass it on to another server of the cluster: /via/HOST:PORT/REST.

/** The version of the wire protocol from which servers relay. */
export const RELAY_PROTOCOL = 8
/** Stands in place of an address for any config server that the relay can reach. */
export const ANY_CONFIG_SERVER = 'config'

/**
 * Returns the path that asks a relay to request `path` from the server that advertises `address`.
 * @internal
 */
export function relayPath(address: string, path = '/'): string {
  return `/via/${address.replace('[', '%5B').replace(']', '%5D')}${path}`
}

/** Parses a relay path. Returns undefined if the request is for the server that received it. */
export function parseRelayPath(url = ''): { readonly address: string; readonly path: string } | undefined {
  const [, address, path] = /^\/via\/([^/]+)(\/.*)$/.exec(url) ?? []
  if (address === undefined || path === undefined) return undefined
  return { address: address.replace(/%5B/i, '[').replace(/%5D/i, ']').replaceAll(/%3A/gi, ':'), path }
}
