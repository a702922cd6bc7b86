// Relay paths, of the form /via/HOST:PORT/REST. A server that receives a request with such a path forwards the request
// to the cluster's server at HOST:PORT.

/** A placeholder for the address in a relay path. It selects any config server that the relaying server can reach. */
export const ANY_CONFIG_SERVER = 'config'

/** Returns the path that asks a relay to request `path` from the server that advertises `address`. */
export function relayPath(address: string, path = '/'): string {
  return `/via/${address.replace('[', '%5B').replace(']', '%5D')}${path}`
}

/** Parses a relay path. Returns undefined if the request is for the server that received it. */
export function parseRelayPath(url = ''): { readonly address: string; readonly path: string } | undefined {
  const [, address, path] = /^\/via\/([^/]+)(\/.*)$/.exec(url) ?? []
  if (address === undefined || path === undefined) return undefined
  return { address: address.replace(/%5B/i, '[').replace(/%5D/i, ']').replaceAll(/%3A/gi, ':'), path }
}
