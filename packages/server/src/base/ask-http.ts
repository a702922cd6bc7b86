// Sends one HTTP request to a server's port, over TLS if the cluster has certificates.
import type { IncomingMessage } from 'node:http'
import {
  askHttp as askOver,
  openHttp as openOver,
  pathOfGroup,
  plainConnect,
  proxyConnect,
  secureConnect,
  type Connect,
  type HttpAnswer,
  type Trust,
} from '@coppice/runtime'
import { routeTo, type Reach } from './http-route.js'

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
interface Asked {
  /** The body of a POST request, sent as JSON. */
  readonly question?: object
  /** The raw body of a POST request, instead of `question`. */
  readonly bytes?: Uint8Array
  /** The timeout of the whole request, in ms. */
  readonly withinMs: number
}

/** Rejects on a timeout, or when the server's certificate is not trusted. */
export async function askHttp(address: string, path: string, way: HttpWay, asked: Asked): Promise<HttpAnswer> {
  const route = await routeTo(address, pathBy(way, path), reachOf(way), connectBy(way))
  return askOver(address, route.path, route.connect, { ...asked, headers: shownOn(way) })
}

/** Like `askHttp`, but streams a response of any length until `signal` is aborted. */
export async function openHttp(
  address: string,
  path: string,
  way: HttpWay,
  signal: AbortSignal,
  question?: object,
): Promise<IncomingMessage> {
  const route = await routeTo(address, pathBy(way, path), reachOf(way), connectBy(way))
  return openOver(address, route.path, route.connect, signal, { question, headers: shownOn(way) })
}

/**
 * Returns the routes that a request may take. A relay does not forward the certificate with which the command
 * authenticates, so a command that has a server's certificate but no token must connect directly.
 */
function reachOf({ reach, trust, token }: HttpWay): Reach {
  const needsCertificate = trust !== undefined && 'credentials' in trust && token === undefined
  return reach === undefined || needsCertificate ? { config: undefined } : reach
}

function pathBy({ group }: HttpWay, path: string): string {
  return group === undefined ? path : pathOfGroup(path, group)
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
