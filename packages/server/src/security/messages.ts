// The requests of `coppice secure` to the servers of a running cluster, as JSON over HTTP.
import { nodeIdSchema } from '@coppice/protocol'
import * as z from 'zod'

const pem = z.string().max(20_000)

/**
 * /door returns a server's authentication mode without requiring authentication. That is safe, because the server's
 * certificate reveals the same information.
 */
export const securityAnswerSchema = z.object({
  id: nodeIdSchema,
  door: z.enum(['open', 'both', 'closed']),
  /** The fingerprints of the CAs that the server trusts. The list is empty while the server has no certificate. */
  ca: z.array(z.string()),
  /** The additional names in the cluster's certificates, if there are any. */
  names: z.array(z.string()).optional(),
})
/** A server's authentication mode and trusted CAs. */
export type SecurityAnswer = z.infer<typeof securityAnswerSchema>

/** /client-ca returns what a server requires of the certificates of users. Its TLS handshake names those CAs too. */
export const clientTrustSchema = z.object({ cas: z.string(), requiresCertificate: z.boolean() })

const AUTH_MODES = { open: 'disabled', both: 'permissive', closed: 'strict' } as const
/** An authentication mode, as the field `authMode` names it. */
export type AuthModeName = (typeof AUTH_MODES)[SecurityAnswer['door']]

/** Returns the name of a mode in the JSON field `authMode`. The older field `door` holds the mode itself. */
export function authModeNameOf(authMode: SecurityAnswer['door']): AuthModeName {
  return AUTH_MODES[authMode]
}

/** /request returns the certificate signing request of an unsecured server. */
export const requestSchema = z.object({ request: pem })

/**
 * /certificate installs the certificate of an unsecured server, which then accepts TLS as well as plain connections.
 * The response has the same form as that of /door.
 */
export const certificateSchema = z.strictObject({ chain: pem, roots: pem })

/**
 * /close makes TLS mandatory. Only a server of the same cluster may request it. The response has the same form as that
 * of /door.
 */
export const closeSchema = z.strictObject({})
