// One HTTP request to a server's port, by TLS where its cluster has certificates.
import type { IncomingMessage } from 'node:http'
import {
  askHttp as askOver,
  openHttp as openOver,
  pathOfGroup,
  plainConnect,
  secureConnect,
  type Connect,
  type HttpAnswer,
  type Trust,
} from '@coppice/runtime'
import type { Settings } from './settings.js'

export { textOf, type HttpAnswer } from '@coppice/runtime'

/** How a server is reached, and what is shown to it. */
export interface HttpWay {
  /** Whom the command believes; undefined: it comes without TLS. */
  readonly trust?: Trust | undefined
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
  return { trust: trustOf(settings), token: settings.token, group: settings.group }
}

/** Rejects when there is no answer in time, or the server is not believed. */
export function askHttp(address: string, path: string, way: HttpWay, asked: Asked): Promise<HttpAnswer> {
  return askOver(address, pathBy(way, path), connectBy(way), { ...asked, headers: shownOn(way) })
}

/** The same for an answer of any length, which is read as it comes, until `signal` ends it. */
export function openHttp(
  address: string,
  path: string,
  way: HttpWay,
  signal: AbortSignal,
  question?: object,
): Promise<IncomingMessage> {
  return openOver(address, pathBy(way, path), connectBy(way), signal, { question, headers: shownOn(way) })
}

function pathBy({ group }: HttpWay, path: string): string {
  return group === undefined ? path : pathOfGroup(path, group)
}

function connectBy({ trust }: HttpWay): Connect {
  return trust === undefined ? plainConnect : (address) => secureConnect(address, trust)
}

function shownOn({ token }: HttpWay): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` }
}
