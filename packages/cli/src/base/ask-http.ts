// One HTTP request to a server's port, by TLS where its cluster has certificates.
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
import type { Settings } from './settings.js'
import { routeTo, type Reach } from './http-route.js'

export { textOf, type HttpAnswer } from '@coppice/runtime'

/** How a server is reached, and what is shown to it. */
export interface HttpWay {
  /** Whom the command believes; undefined: it comes without TLS. */
  readonly trust?: Trust | undefined
  /** Without it, only the server's own address is tried. */
  readonly reach?: Reach | undefined
  readonly token?: string | undefined
  /** Which of its groups is asked; undefined: the one that it was started for. */
  readonly group?: string | undefined
}
interface Asked {
  /** Sent as JSON, by POST. */
  readonly question?: object
  /** Sent as it is, by POST, in place of `question`. */
  readonly bytes?: Uint8Array
  /** How long the whole of it may take. */
  readonly withinMs: number
}

/** With the certificate of a server on this machine, or with the token of the settings. */
export async function httpWayTo(settings: Settings): Promise<HttpWay> {
  const { trustOf } = await import('../security/trust.js')
  return { trust: trustOf(settings), reach: settings, token: settings.token, group: settings.group }
}

/** Rejects when there is no answer in time, or the server is not believed. */
export async function askHttp(address: string, path: string, way: HttpWay, asked: Asked): Promise<HttpAnswer> {
  const route = await routeTo(address, pathBy(way, path), reachOf(way), connectBy(way))
  return askOver(address, route.path, route.connect, { ...asked, headers: shownOn(way) })
}

/** The same for an answer of any length, which is read as it comes, until `signal` ends it. */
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

/** A relay does not pass on a server's certificate, so a command that has only that connects directly. */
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

function shownOn({ token }: HttpWay): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` }
}
