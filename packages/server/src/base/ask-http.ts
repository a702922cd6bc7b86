// Sends one HTTP request to a server's port, over TLS if the cluster has certificates.
import type { IncomingMessage } from 'node:http'
import type { JsonPath, ReplyOf } from '@coppice/protocol/internal/routes'
import { openHttp, plainConnect, proxyConnect, ReplyError, secureConnect } from '@coppice/runtime'
import type { Connect, HttpCall, Trust } from '@coppice/runtime'
import { routeTo, type Reach } from './http-route.ts'
import { note } from './note.ts'

/** The connection options and credentials for an HTTP request. */
export interface HttpWay {
  /** The CAs or credentials for TLS. If undefined, the request is sent without TLS. */
  readonly trust?: Trust | undefined
  /** Alternative routes to the server. If undefined, only the server's own address is tried. */
  readonly reach?: Reach | undefined
  readonly token?: string | undefined
  /** The group that the request addresses. Default: the group that the server was started for. */
  readonly group?: string | undefined
}

/** Returns the reply of a route. Rejects with a ReplyError if the server has responded with anything else. */
export async function askRoute<P extends JsonPath>(
  address: string,
  path: P,
  way: HttpWay,
  call: HttpCall,
): Promise<ReplyOf<P>> {
  // Every command loads this file, but few need the table of routes.
  const client = await import('@coppice/runtime/internal/routes')
  const { connect, ...parts } = await requestPartsOf(address, way)
  return client.askRoute(address, path, connect, { ...call, ...parts })
}

/** For a reply that the caller can do without: returns undefined on any failure. Only an invalid reply is reported. */
export function tryRoute<P extends JsonPath>(
  address: string,
  path: P,
  way: HttpWay,
  withinMs: number,
): Promise<ReplyOf<P> | undefined> {
  return askRoute(address, path, way, { withinMs }).catch((error: unknown) => {
    if (error instanceof ReplyError && error.status === 200) note(`warning: ${address}: ${error.message}`)
    return undefined
  })
}

/** Streams a response of any length until `signal` is aborted. */
export async function openRoute(
  address: string,
  path: string,
  way: HttpWay,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const { connect, ...parts } = await requestPartsOf(address, way)
  return openHttp(address, path, connect, signal, parts)
}

async function requestPartsOf(address: string, way: HttpWay) {
  return { ...(await routeTo(address, reachOf(way), connectBy(way))), group: way.group, headers: shownOn(way) }
}

/**
 * Returns the routes that a request may take. A relay does not forward the certificate with which the command
 * authenticates, so a command that has a server's certificate but no token must connect directly.
 */
function reachOf({ reach, trust, token }: HttpWay): Reach {
  const needsCertificate = trust !== undefined && 'credentials' in trust && token === undefined
  return reach === undefined || needsCertificate ? { config: undefined } : reach
}

function connectBy({ trust, reach }: HttpWay): Connect {
  if (reach?.proxy === true) return proxyConnect()
  return trust === undefined ? plainConnect : (address) => secureConnect(address, trust)
}

/** A token is never sent without TLS. An open cluster needs none, and a secured one then asks for TLS. */
function shownOn(way: HttpWay): Record<string, string> {
  const { token } = way
  return token === undefined || connectBy(way) === plainConnect ? {} : { authorization: `Bearer ${token}` }
}
