// Remembers TLS sessions, so that further connections to a server need no certificate exchange. A resumed connection
// shows no certificate, so it inherits the identity that the full handshake has proved.
import type { SecureContext, TLSSocket } from '../../process/node-types.ts'
import { wallMs } from '../../process/time/timers.ts'
import { certificateFrom, proofOf, type Proof } from './proof.ts'

/** The server's certificate is verified again at least this often, in ms. */
const MAX_AGE_MS = 10 * 60_000
const MAX_ADDRESSES = 256

export interface TlsSession {
  readonly ticket: Buffer
  readonly proof: Proof
  /** Wall clock time. It is never after the expiry of the server's certificate. */
  readonly endsAtMs: number
}

/** A session is resumed only under the trusted CAs that verified it. */
const sessionsByContext = new WeakMap<SecureContext, Map<string, TlsSession>>()

export function sessionFor(context: SecureContext, address: string): TlsSession | undefined {
  const session = sessionsByContext.get(context)?.get(address)
  return session !== undefined && wallMs() < session.endsAtMs ? session : undefined
}

/** Keeps the ticket that will arrive on a socket whose full handshake has just been verified. */
export function rememberSession(context: SecureContext, address: string, socket: TLSSocket): void {
  const proof = proofOf(socket)!
  const endsAtMs = Math.min(wallMs() + MAX_AGE_MS, Date.parse(certificateFrom(socket)!.validTo))
  socket.once('session', (ticket: Buffer) => {
    const sessions = sessionsByContext.get(context) ?? new Map<string, TlsSession>()
    if (sessions.size >= MAX_ADDRESSES) sessions.clear()
    sessionsByContext.set(context, sessions.set(address, { ticket, proof, endsAtMs }))
  })
}
