// Sends a request to a server over HTTPS. Nothing is sent unless the server has a trusted certificate.
import { TLSSocket } from 'node:tls'
import { ROUTES, type JsonPath, type ReplyOf } from '@coppice/protocol/internal/routes'
import { certificateFrom, nameIn, secureConnect, ReplyError, type Trust } from '@coppice/runtime'
import { askRoute } from '@coppice/runtime/internal/routes'
import { deadlineIn, poll } from '../../base/poll.ts'

/** The timeout of a request. The server may have to ask other servers first. */
const TIMEOUT_MS = 30_000
const PAUSE_MS = 500

/** A request was sent, and its outcome is unknown. */
class Unanswered extends Error {}

/** Whether an error of `askServer` is the server's final answer, which a retry would not change. */
export function isRefusal({ cause }: Error): boolean {
  return cause instanceof ReplyError && cause.status !== 200 && cause.status < 500
}

/** Whether an error of `askServer` means that the request was sent, and its outcome is unknown. */
export function isUnanswered({ cause }: Error): boolean {
  return cause instanceof Unanswered
}

/** Sends a JSON request. Rejects with an error that names the server. */
export async function askServer<P extends JsonPath>(
  address: string,
  trust: Trust,
  path: P,
  question: object,
): Promise<ReplyOf<P>> {
  const socket = await secureConnect(address, trust)
  try {
    const certificate = socket instanceof TLSSocket ? certificateFrom(socket) : undefined
    if (certificate === undefined) throw new Error('the server does not use TLS')
    if ('isOnlyToConfigServers' in ROUTES[path] && nameIn(certificate)?.role !== 'config')
      throw new Error('the server does not have a config server certificate')
    return await askRoute(address, path, async () => socket, { question, withinMs: TIMEOUT_MS }).catch(
      (error: Error) => {
        throw error instanceof ReplyError ? error : new Unanswered(error.message)
      },
    )
  } catch (error) {
    throw new Error(`${address}: ${(error as Error).message}`, { cause: error })
  } finally {
    socket.destroy()
  }
}

/**
 * Tries the servers in turn until one succeeds, and retries temporary failures for up to `withinMs`. Rejects with the
 * errors of all servers.
 */
export function askFirst<T>(
  addresses: readonly string[],
  ask: (address: string) => Promise<T>,
  withinMs = 0,
): Promise<T> {
  let failures: Error[] = []
  const askEach = async (): Promise<T> => {
    failures = []
    for (const address of addresses) {
      try {
        return await ask(address)
      } catch (error) {
        failures.push(error as Error)
      }
    }
    throw new Error(failures.map(({ message }) => message).join('; ') || 'no config server is known')
  }
  return poll(askEach, { retryOn: () => failures.some(mayPass), everyMs: PAUSE_MS, deadline: deadlineIn(withinMs) })
}

function mayPass(failure: Error): boolean {
  return isUnanswered(failure) || (failure.cause instanceof ReplyError && failure.cause.status >= 500)
}
