// The requests of `coppice secure` to the servers of a running cluster, as JSON over HTTP.
import * as z from 'zod'
import type { SecurityAnswer } from '@coppice/protocol/internal/routes'

const pem = z.string().max(20_000)

const AUTH_MODES = { open: 'disabled', both: 'permissive', closed: 'strict' } as const
/** An authentication mode, as the field `authMode` names it. */
export type AuthModeName = (typeof AUTH_MODES)[SecurityAnswer['door']]

/** Returns the name of a mode in the JSON field `authMode`. The older field `door` holds the mode itself. */
export function authModeNameOf(authMode: SecurityAnswer['door']): AuthModeName {
  return AUTH_MODES[authMode]
}

/** /certificate installs the certificate of an unsecured server, which then accepts TLS as well as plain connections. */
export const certificateSchema = z.strictObject({ chain: pem, roots: pem })

/** /request asks for a certificate signing request, and /close makes TLS mandatory. Neither has parameters. */
export const emptySchema = z.strictObject({})
