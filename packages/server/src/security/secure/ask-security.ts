// Queries the authentication mode of servers, and delivers certificates to unsecured ones. These requests use HTTP,
// because they precede any protocol connection.
import type { SecurityAnswer, ReplyOf } from '@coppice/protocol/internal/routes'
import { ReplyError, type Trust } from '@coppice/runtime'
import { askRoute, type HttpWay } from '../../base/ask-http.ts'
import { ASK_MS } from '../../base/ask-server.ts'
import { ExitError, EXIT } from '../../base/exit.ts'
import type { Reach } from '../../base/http-route.ts'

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
  const ask = (way: HttpWay) => askRoute(address, '/door', way, { withinMs: ASK_MS })
  const plainly = (error: unknown) =>
    trust === undefined || error instanceof ReplyError ? Promise.reject(error) : ask({ reach })
  try {
    return await ask({ trust, reach }).catch(plainly)
  } catch (error) {
    if (!(error instanceof ReplyError)) return 'silent'
    if (error.status === 200) throw new ExitError(EXIT.error, `${address}: ${error.message}`)
    // A secured server rejects requests without TLS.
    return error.status === FORBIDDEN ? { door: 'closed', ca: [] } : 'silent'
  }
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
export function askOpen<P extends '/request' | '/certificate'>(
  address: string,
  path: P,
  question: object,
): Promise<ReplyOf<P>> {
  return askRoute(address, path, {}, { question, withinMs: CHANGE_MS }).catch((error: Error) => {
    throw new ExitError(
      EXIT.error,
      `${address}${error instanceof ReplyError ? '' : ' does not answer'}: ${error.message}`,
    )
  })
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
