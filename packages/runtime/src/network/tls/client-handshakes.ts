// The TLS versions and ciphers that clients may use, and the reasons for which their handshakes fail. Servers always
// dial each other with TLS 1.3.
import { constants, createHash, hkdfSync } from 'node:crypto'
import type { SecureContextOptions, X509Certificate } from '../../process/node-types.ts'
import { trustAnchors } from './pem.ts'

/** The oldest version of TLS that a server accepts from clients. */
export type TlsVersion = '1.2' | '1.3'

/** TLS 1.2 as RFC 9113, section 9.2 allows it: forward secrecy, authenticated encryption and no renegotiation. */
const WITH_TLS_1_2: SecureContextOptions = {
  minVersion: 'TLSv1.2',
  ciphers: 'TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:ECDHE+AESGCM:ECDHE+CHACHA20',
  secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
}

const TICKET_KEY_BYTES = 48

export function acceptingOptions(
  own: SecureContextOptions,
  minVersion: TlsVersion,
  userCas: readonly X509Certificate[],
): SecureContextOptions {
  const options = minVersion === '1.2' ? { ...own, ...WITH_TLS_1_2 } : { ...own, ...lastingTickets(own) }
  if (userCas.length === 0) return options
  // A resumed session lacks the intermediate certificates, which are needed to tell users from servers.
  const secureOptions = (options.secureOptions ?? 0) | constants.SSL_OP_NO_TICKET
  return { ...options, secureOptions, ca: [own.ca ?? [], trustAnchors(userCas)].flat() }
}

/**
 * Derives the keys of session tickets, so that clients can resume their sessions after a restart. A ticket is valid only
 * at this server, and only until its key, its certificate or a trusted CA changes. TLS 1.2 keeps Node's random keys,
 * because its tickets contain the secret of the recorded traffic.
 */
function lastingTickets({ key, cert, ca }: SecureContextOptions): SecureContextOptions {
  const salt = createHash('sha256')
    .update(JSON.stringify([cert, ca]))
    .digest()
  const ticketKeys = Buffer.from(hkdfSync('sha256', key as string, salt, 'coppice session tickets', TICKET_KEY_BYTES))
  // Node's default context depends on the command line.
  return { ticketKeys, sessionIdContext: 'coppice' }
}

/** The offset of the session ID's length in the record of a ClientHello. The cipher suites follow that ID. */
const SESSION_ID_AT = 43

/** Whether a ClientHello begins its cipher suites with a reserved value (RFC 8701), as Chromium's does. */
export function isBrowserHello(record: Uint8Array): boolean {
  const at = SESSION_ID_AT + 1 + (record[SESSION_ID_AT] ?? 0) + 2
  return ((record[at] ?? 0) & 0x0f) === 0x0a && record[at] === record[at + 1]
}

/**
 * Explains a failed handshake. Returns undefined if the client has only disconnected, as the health checks of load
 * balancers do. The text contains nothing that the client has chosen.
 */
export function handshakeFailure(
  { code = '' }: { readonly code?: string | undefined },
  minVersion: TlsVersion,
): { readonly code: string; readonly reason: string } | undefined {
  if (!code.startsWith('ERR_SSL_') || code.includes('UNEXPECTED_EOF')) return undefined
  const cause = code.slice('ERR_SSL_'.length).toLowerCase().replaceAll('_', ' ')
  const failed = `the TLS handshake failed (${cause})`
  const explained = (text: string, kind = 'TLS_HANDSHAKE') => ({ code: kind, reason: `${failed}: ${text}` })
  if (/unsupported protocol|version too low/.test(cause))
    return minVersion === '1.3'
      ? explained('the client does not offer TLS 1.3, and TLS 1.2 needs --tls-min-version 1.2', 'TLS_VERSION')
      : explained('the client offers neither TLS 1.2 nor TLS 1.3')
  if (/alert (unknown ca|bad certificate|certificate unknown)/.test(cause))
    return explained('the client does not trust the CA, or uses a name that the certificate lacks', 'TLS_CERTIFICATE')
  if (cause === 'no shared cipher') return explained('the client must offer ECDHE with AES-GCM or ChaCha20')
  return { code: 'TLS_HANDSHAKE', reason: failed }
}
