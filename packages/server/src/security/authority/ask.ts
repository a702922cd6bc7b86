// Sends a request to a server over HTTPS. Nothing is sent unless the server has a trusted certificate.
import { request } from 'node:http'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import {
  certificateFrom,
  clearTimeout,
  monotonicMs,
  nameIn,
  secureConnect,
  setTimeout,
  sleep,
  textOf,
  type Trust,
} from '@coppice/runtime'
import type * as z from 'zod'
import { refusalSchema } from './messages.js'

/** The timeout of a request. The server may have to ask other servers first. */
const TIMEOUT_MS = 30_000
const PAUSE_MS = 500
/**
 * Requests to these paths carry secrets or the CA's key. They are therefore sent only to a server that presents a
 * config server's certificate.
 */
const OF_CONFIG_SERVERS: readonly string[] = [
  '/join',
  '/dial-back',
  '/renew',
  '/reissue',
  '/authority',
  '/client-certificate',
]

/** An error response from a server. */
class Refused extends Error {
  /** The HTTP status. If the status is 500 or above, another server or a later attempt may succeed. */
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** A request was sent, and its outcome is unknown. */
class Unanswered extends Error {}

/** @internal Whether an error of `askServer` is the server's final answer, which a retry would not change. */
export function isRefusal({ cause }: Error): boolean {
  return cause instanceof Refused && cause.status < 500
}

/** Whether an error of `askServer` means that the request was sent, and its outcome is unknown. */
export function isUnanswered({ cause }: Error): boolean {
  return cause instanceof Unanswered
}

/** @internal Sends a JSON request. Rejects with an error that names the server. */
export async function askServer<T extends z.ZodType>(
  address: string,
  trust: Trust,
  path: string,
  question: object,
  answer: T,
): Promise<z.infer<T>> {
  const socket = await secureConnect(address, trust)
  const timer = setTimeout(() => socket.destroy(new Error('the server gave no answer within 30 s')), TIMEOUT_MS)
  try {
    const certificate = socket instanceof TLSSocket ? certificateFrom(socket) : undefined
    if (certificate === undefined) throw new Error('the server does not use TLS')
    if (OF_CONFIG_SERVERS.includes(path) && nameIn(certificate)?.role !== 'config')
      throw new Error('the server does not have a config server certificate')
    const { status, body } = await post(socket, path, JSON.stringify(question)).catch(({ message }: Error) => {
      throw new Unanswered(message)
    })
    if (status !== 200) throw new Refused(status, refusalIn(body) ?? `the server responded with HTTP status ${status}`)
    return answer.parse(JSON.parse(body))
  } catch (error) {
    throw new Error(`${address}: ${(error as Error).message}`, { cause: error })
  } finally {
    clearTimeout(timer)
    socket.destroy()
  }
}

/**
 * Tries the servers in turn until one succeeds, and retries temporary failures for up to `withinMs`. Rejects with the
 * errors of all servers.
 * @internal
 */
export async function askFirst<T>(
  addresses: readonly string[],
  ask: (address: string) => Promise<T>,
  withinMs = 0,
): Promise<T> {
  const deadline = monotonicMs() + withinMs
  for (;;) {
    const failures: Error[] = []
    for (const address of addresses) {
      try {
        return await ask(address)
      } catch (error) {
        failures.push(error as Error)
      }
    }
    const mayPass = failures.some(
      (failure) => isUnanswered(failure) || (failure.cause instanceof Refused && failure.cause.status >= 500),
    )
    if (!mayPass || monotonicMs() >= deadline)
      throw new Error(failures.map(({ message }) => message).join('; ') || 'no config server is known')
    await sleep(PAUSE_MS)
  }
}

function post(socket: Socket, path: string, text: string): Promise<{ status: number; body: string }> {
  return new Promise((resolve, reject) => {
    const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(text), host: 'coppice' }
    const options = { method: 'POST', path, headers, createConnection: () => socket }
    request(options, (response) => {
      textOf(response).then((body) => resolve({ status: response.statusCode ?? 0, body }), reject)
    })
      .once('error', reject)
      .end(text)
  })
}

function refusalIn(body: string): string | undefined {
  try {
    return refusalSchema.parse(JSON.parse(body)).error
  } catch {
    return undefined
  }
}
