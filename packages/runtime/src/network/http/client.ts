// One HTTP request to a server's port, over a connection of the caller's choice.
import { request } from 'node:http'
import { connect as connectPlain } from 'node:net'
import { constants } from 'node:os'
import { readBody } from './body.ts'
import { parseHostPort, whenAborted, type GroupName } from '@coppice/protocol'
import type { IncomingMessage, Socket } from '../../process/node-types.ts'
import { lookup } from '../dns/lookup.ts'
import { endpointOf } from '../dns/own-addresses.ts'
import { clearTimeout, setTimeout } from '../../process/time/timers.ts'
import { relayPath } from './relay-path.ts'

/**
 * Opens a socket for something other than Coppice's own protocol, such as HTTP. Rejects with a descriptive error.
 * Those that links use let `signal` limit a TLS handshake in place of the usual timeout.
 */
export type Connect = (address: string, signal?: AbortSignal) => Promise<Socket>

/** The parts of a request besides its path. */
export interface HttpQuestion {
  /** Parameters that are added to the path's query, unless they are undefined. */
  readonly query?: Readonly<Record<string, string | number | undefined>> | undefined
  /** The group that the request addresses. Default: the group that the server was started for. */
  readonly group?: GroupName | undefined
  /** Whether the connection leads to another server, which forwards the request. */
  readonly isRelayed?: boolean | undefined
  /** A body that is sent as JSON in a POST request. */
  readonly question?: object | undefined
  /** A body that is sent unchanged in a POST request, instead of `question`. */
  readonly bytes?: Uint8Array | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
}
/** A request whose whole response is read. */
export interface HttpCall extends HttpQuestion {
  readonly withinMs: number
  /** A longer response is an error. Default: no limit. */
  readonly maxBytes?: number
}
/** The status and body of a response. */
export interface HttpAnswer {
  readonly status: number
  readonly body: string
}

/** The status with which a server answers an unknown path, which it takes for a WebSocket request without its upgrade. */
export const NO_ROUTE = 426

/** A server has responded, but not with the expected reply. */
export class ReplyError extends Error {
  /** The HTTP status. It is 200 if the reply does not fit its schema. Otherwise the message is the server's own. */
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }

  /** Whether the server has refused the caller's credentials. */
  get isDenied(): boolean {
    return this.status === 401 || this.status === 403
  }
}

/** Without this limit, an address that drops packets would keep the process alive for minutes, in ms. */
const CONNECT_MS = 5_000

/** A connection without TLS. */
export const plainConnect: Connect = (address) => {
  const at = endpointOf(address)
  if (at === undefined) return Promise.reject(new Error(`'${address}' is not a valid address; use host:port`))
  return new Promise((resolve, reject) => {
    const socket = connectPlain({ ...at, lookup })
    const timer = setTimeout(
      () => socket.destroy(new Error(`${address} did not accept a connection in time`)),
      CONNECT_MS,
    )
    socket.once('close', () => clearTimeout(timer))
    socket.once('error', reject)
    socket.once('connect', () => {
      clearTimeout(timer)
      // Ignore socket errors for now, because the caller adds its own error handler only after this promise has
      // resolved.
      socket.off('error', reject).on('error', () => undefined)
      resolve(socket)
    })
  })
}

/** Sends a request and reads the response. Rejects if the response is not complete within the timeout. */
export async function askHttp(
  address: string,
  path: string,
  connect: Connect,
  { withinMs, maxBytes = Infinity, ...asked }: HttpCall,
): Promise<HttpAnswer> {
  const timeout = AbortSignal.timeout(withinMs)
  try {
    const response = await openHttp(address, path, connect, timeout, asked)
    const body = await readBody(response, maxBytes)
    if (body === undefined) throw new Error(`the response is longer than ${maxBytes} bytes`)
    return { status: response.statusCode ?? 0, body }
  } catch (cause) {
    if (!timeout.aborted) throw cause
    // Node reports an aborted request, which callers would take for an interruption by the user.
    const error = new Error(`the request timed out after ${withinMs / 1000} s`, { cause })
    throw Object.assign(error, { code: 'ETIMEDOUT', errno: -constants.errno.ETIMEDOUT })
  }
}

/** Like `askHttp`, but returns the response as a stream of any length. `signal` aborts it. */
export async function openHttp(
  address: string,
  path: string,
  connect: Connect,
  signal: AbortSignal,
  { query, group, isRelayed, question, bytes, headers }: HttpQuestion = {},
): Promise<IncomingMessage> {
  const socket = await inTime(connect(address), signal)
  const body = question === undefined ? bytes : JSON.stringify(question)
  const type = question === undefined ? 'application/octet-stream' : 'application/json'
  const all = {
    // Send `localhost` as the Host header instead of the real host name, because the server rejects host names that it
    // does not know.
    host: `localhost:${parseHostPort(address)!.port}`,
    ...headers,
    ...(body === undefined ? {} : { 'content-type': type, 'content-length': Buffer.byteLength(body) }),
  }
  const own = withQuery(path, { ...query, group })
  const target = isRelayed === true ? relayPath(address, own) : own
  const method = body === undefined ? 'GET' : 'POST'
  return new Promise((resolve, reject) => {
    request({ createConnection: () => socket, path: target, method, headers: all, signal }, resolve)
      .once('error', reject)
      .end(body)
  })
}

function withQuery(path: string, query: NonNullable<HttpQuestion['query']>): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined)
  if (given.length === 0) return path
  const { pathname, searchParams } = new URL(`http://server${path}`)
  for (const [name, value] of given) searchParams.set(name, String(value))
  return `${pathname}?${searchParams.toString()}`
}

function inTime(made: Promise<Socket>, signal: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason as Error)
    const stop = whenAborted(signal, giveUp)
    if (signal.aborted) giveUp()
    made.then((socket) => (signal.aborted ? void socket.destroy() : resolve(socket)), reject).finally(stop)
  })
}

/** Reads the whole body of a response. */
export async function textOf(response: IncomingMessage): Promise<string> {
  return (await readBody(response, Infinity))!
}
