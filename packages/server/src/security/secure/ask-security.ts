// Queries the authentication mode of servers, and delivers certificates to unsecured ones. These requests use HTTP,
// because they precede any protocol connection.
import type { Trust, HttpAnswer } from '@coppice/runtime'
import type * as z from 'zod'
import { askHttp } from '../../base/ask-http.js'
import { ASK_MS } from '../../base/ask-server.js'
import { ExitError, EXIT } from '../../base/exit.js'
import type { Reach } from '../../base/http-route.js'
import { securityAnswerSchema, type SecurityAnswer } from '../messages.js'

/** The timeout of a request, which is long enough for a busy server to generate its key. */
const CHANGE_MS = 30_000
const FORBIDDEN = 403

/** A server's authentication mode and trusted CAs, or `silent` if the server does not respond. */
export type ReportedAuthMode = Pick<SecurityAnswer, 'door' | 'ca'> | 'silent'

/**
 * Asks a server for its authentication mode. Pass `trust` if the cluster may be secured, because a secured cluster
 * rejects and logs requests without TLS.
 */
export async function askSecurity(address: string, trust?: Trust, reach?: Reach): Promise<ReportedAuthMode> {
  const asked = { question: {}, withinMs: ASK_MS }
  const plainly = (): Promise<HttpAnswer> =>
    askHttp(address, '/door', { reach }, asked).catch(() => ({ status: 0, body: '' }))
  const { status, body } =
    trust === undefined ? await plainly() : await askHttp(address, '/door', { trust, reach }, asked).catch(plainly)
  // A secured server rejects requests without TLS.
  if (status === FORBIDDEN) return { door: 'closed', ca: [] }
  return status === 200 ? securityAnswerSchema.parse(JSON.parse(body)) : 'silent'
}

/** Returns a server's authentication mode, or null if it does not respond. */
export async function authModeAt(
  address: string,
  trust?: Trust,
  reach?: Reach,
): Promise<SecurityAnswer['door'] | null> {
  const state = await askSecurity(address, trust, reach)
  return state === 'silent' ? null : state.door
}

/** Sends a request to an unsecured server. On failure, throws an ExitError with the server's message. */
export async function askOpen<T extends z.ZodType>(
  address: string,
  path: '/request' | '/certificate',
  question: object,
  answer: T,
): Promise<z.infer<T>> {
  const { status, body } = await askHttp(address, path, {}, { question, withinMs: CHANGE_MS }).catch((error: Error) => {
    throw new ExitError(EXIT.error, `${address} does not answer: ${error.message}`)
  })
  const parsed = JSON.parse(body) as { error?: string }
  if (status !== 200) throw new ExitError(EXIT.error, `${address}: ${parsed.error ?? status}`)
  return answer.parse(parsed)
}

/** A server and its authentication mode. */
export interface ServerAuthMode {
  readonly id: string
  readonly address: string
  readonly role: 'config' | 'replica'
  readonly authMode: ReportedAuthMode
}

export function isOpen(authMode: ReportedAuthMode): boolean {
  return typeof authMode !== 'string' && authMode.door === 'open'
}
