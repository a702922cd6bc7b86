// Asks a server something over HTTPS. What is said goes to nobody but a server whose certificate is
// believed: to one without TLS nothing is said at all.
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
  textOf,
  type Trust,
} from '@coppice/runtime'
import type { z } from 'zod'
import { refusalSchema } from './messages.js'

/** A server that has not answered by then is given up; it may have to ask others first. */
const TIMEOUT_MS = 30_000
const PAUSE_MS = 500
/** Secrets and the CA's key are said there: another server's certificate is not enough. */
const OF_CONFIG_SERVERS: readonly string[] = ['/join', '/renew', '/authority', '/client-certificate']

/** What a server has answered in place of what was asked for. */
class Refused extends Error {
  /** Of HTTP: from 500 on another server may do it, or this one later. */
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** A server was asked, and nobody knows what it has done. */
class Unanswered extends Error {}

/** Rejects in words that name the server. */
export async function askServer<T extends z.ZodType>(
  address: string,
  trust: Trust,
  path: string,
  question: object,
  answer: T,
): Promise<z.infer<T>> {
  const socket = await secureConnect(address, trust)
  const timer = setTimeout(() => socket.destroy(new Error('no answer within 30 s')), TIMEOUT_MS)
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
 * Asks one server after the other until one answers, and again those that may do it later, until
 * `withinMs` are over. Rejects with the words of all.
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
      ({ cause }) => cause instanceof Unanswered || (cause instanceof Refused && cause.status >= 500),
    )
    if (!mayPass || monotonicMs() >= deadline)
      throw new Error(failures.map(({ message }) => message).join('; ') || 'no config server is known')
    await new Promise<void>((resolve) => void setTimeout(resolve, PAUSE_MS))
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
