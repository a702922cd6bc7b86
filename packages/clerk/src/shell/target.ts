// Determines a client's cluster, transport and credentials from the URL, the options, COPPICE_URL and COPPICE_TOKEN.
import {
  parseAddresses,
  parseAddressMap,
  type ClusterAddress,
  parseClusterUrl,
  parseFingerprint,
  type GroupName,
} from '@coppice/protocol'
import { certificatesIn, environment, proxyDial, Routes, secureDial, type Dial } from '@coppice/runtime'
import { refusedCall } from '../client/calls/failures.ts'
import { type ConnectOptions, checkConnectOptions } from './options.ts'

/**
 * `coppice://host:port,host:port[/group][?ca=sha256:…]`, or a list of addresses of config servers. With `ca`, the
 * client uses TLS and trusts only servers whose certificates that CA has issued. The address of any one server is
 * enough, even if it is a forwarded port. `coppice+wss://host[:port][/group]` names a proxy that terminates TLS.
 */
export type ClusterUrl = string | readonly string[]

export interface Target {
  readonly configServers: readonly string[]
  readonly group: GroupName
  readonly token: string | undefined
  /** Undefined for plain TCP. */
  readonly dial: Dial | undefined
  /**
   * Determines the address that is dialled for each server. If the caller passes a custom `dial`, the routes contain
   * only the address map.
   */
  readonly routes: Routes
}

/** Throws INVALID_ARGUMENT if the URL or an option is invalid. */
export function targetOf(
  url: ClusterUrl | undefined,
  options: ConnectOptions,
  dial: Dial | undefined,
  env: Readonly<Record<string, string | undefined>> = environment(),
): Target {
  checkConnectOptions(options)
  // A value that comes from a file or a Kubernetes Secret often has a line end after it.
  const named = env['COPPICE_URL']?.trim() || undefined
  const meant = (typeof url === 'string' ? url.trim() : url) ?? named
  if (meant === undefined) throw wrong("no cluster is specified: pass the cluster's URL, or set COPPICE_URL")
  const address: Omit<ClusterAddress, 'group'> & { readonly group?: GroupName } =
    typeof meant === 'string' ? parseClusterUrl(meant) : { configServers: parseAddresses(meant) }
  const { configServers, group, ca, join } = address
  if (join !== undefined)
    throw wrong('this URL is a join line for "coppice join"; for a client, remove "#" and everything after it')
  // COPPICE_TOKEN belongs to the cluster of COPPICE_URL and must not be sent to any other.
  const token = (options.token ?? (meant === named ? env['COPPICE_TOKEN'] : undefined))?.trim()
  if (token !== options.token) checkConnectOptions({ token })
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
  return secureDial({ ca: (typeof ca === 'string' ? ca.trim().split(',') : ca).map(parseFingerprint) })
}

function dialProxy(ca: ConnectOptions['ca']): Dial {
  if (ca === undefined || (typeof ca === 'string' && ca.includes('-----BEGIN'))) return proxyDial(ca)
  throw wrong(
    `a proxy is verified by its host name, not by the cluster's CA: omit the "ca" option, or set it to the PEM of the proxy's CA`,
  )
}

function dialByPem(ca: string): Dial {
  try {
    if (certificatesIn(ca).length > 0) return secureDial({ ca })
  } catch {
    // The error is reported below, because the parser's details would not help the user.
  }
  throw wrong('ca: this PEM contains no readable certificate')
}

function wrong(message: string): Error {
  return refusedCall('INVALID_ARGUMENT', message)
}
