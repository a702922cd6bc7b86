// Which cluster a client means, how it is reached, and what it shows there: from the address, the
// options, and the two variables of the environment.
import {
  parseAddresses,
  parseAddressMap,
  type ClusterAddress,
  parseClusterUrl,
  parseFingerprint,
  type GroupName,
} from '@coppice/protocol'
import { certificatesIn, environment, proxyDial, Routes, secureDial, type Dial } from '@coppice/runtime'
import { refusedCall } from '../client/calls/failures.js'
import { type ConnectOptions, checkOptions } from './options.js'

/**
 * `coppice://host:port,host:port[/group][?ca=sha256:…]`, or addresses of config servers. With `ca`
 * the cluster is reached by TLS, and only servers whose certificates come from that CA are believed.
 * One address of any server is enough, also a forwarded one. `coppice+wss://host[:port][/group]` names a proxy
 * that terminates TLS.
 */
export type ClusterUrl = string | readonly string[]

export interface Target {
  readonly configServers: readonly string[]
  readonly group: GroupName
  readonly token: string | undefined
  /** Undefined: over TCP. */
  readonly dial: Dial | undefined
  /** With a `dial` of the caller's own, they know the address map only. */
  readonly routes: Routes
}

/** Throws INVALID_ARGUMENT for whatever is wrong with them. */
export function targetOf(
  url: ClusterUrl | undefined,
  options: ConnectOptions,
  dial: Dial | undefined,
  env: Readonly<Record<string, string | undefined>> = environment(),
): Target {
  checkOptions(options)
  const named = env['COPPICE_URL'] === '' ? undefined : env['COPPICE_URL']
  const meant = url ?? named
  if (meant === undefined) throw wrong('no cluster is specified: pass its URL, or set COPPICE_URL')
  const address: Omit<ClusterAddress, 'group'> & { readonly group?: GroupName } =
    typeof meant === 'string' ? parseClusterUrl(meant) : { configServers: parseAddresses(meant) }
  const { configServers, group, ca, join } = address
  if (join !== undefined)
    throw wrong('this URL is a join line for "coppice join"; for a client, remove "#" and everything after it')
  // The environment's token is for the environment's cluster: no other one is to see it.
  const token = options.token ?? (meant === named ? env['COPPICE_TOKEN'] : undefined)
  if (token !== options.token) checkOptions({ token })
  const proxy = options.proxy ?? address.proxy ?? false
  const addressMap =
    options.addressMap === undefined ? address.addressMap : parseAddressMap(Object.entries(options.addressMap))
  const entries = dial === undefined ? configServers : []
  return {
    configServers,
    group: options.group ?? group ?? 'main',
    token,
    dial: dial ?? (proxy ? dialProxy : dialTo)(options.ca ?? ca),
    routes: new Routes({ entries, addressMap, entriesOnly: proxy && dial === undefined }),
  }
}

function dialTo(ca: ConnectOptions['ca']): Dial | undefined {
  if (ca === undefined) return undefined
  if (typeof ca === 'string' && ca.includes('-----BEGIN')) return dialByPem(ca)
  return secureDial({ ca: (typeof ca === 'string' ? ca.split(',') : ca).map(parseFingerprint) })
}

function dialProxy(ca: ConnectOptions['ca']): Dial {
  if (ca === undefined || (typeof ca === 'string' && ca.includes('-----BEGIN'))) return proxyDial(ca)
  throw wrong(
    "a proxy is verified by its host name, not by the cluster's CA: leave out ca, or give the PEM of the proxy's CA",
  )
}

function dialByPem(ca: string): Dial {
  try {
    if (certificatesIn(ca).length > 0) return secureDial({ ca })
  } catch {
    // Said below: what is wrong inside a certificate helps nobody.
  }
  throw wrong('ca: this PEM contains no readable certificate')
}

function wrong(message: string): Error {
  return refusedCall('INVALID_ARGUMENT', message)
}
