// Client certificates that are used in place of an access token (PROTOCOL 10). The certificate itself grants no rights.
// The rights come from a token that the group stores and that is derived from the certificate's public key. That token
// has its own scopes, expiry and revocation.
import { nodeIdSchema } from '@coppice/protocol'
import { certificatesIn, certificateToken, type Credentials } from '@coppice/runtime'
import * as z from 'zod'
import { askFirst, askServer } from '../ask.ts'
import { newRequest } from './request.ts'

export const clientCertificateSchema = z.strictObject({
  id: nodeIdSchema,
  request: z.string().max(20_000),
  /** The certificate's lifetime in ms. Null means ten years, the same lifetime as a CA. */
  lifetimeMs: z.number().positive().nullable(),
})

/** A client certificate with its private key and the cluster's CAs, all as PEM. */
export interface ClientCertificate {
  readonly key: string
  readonly chain: string
  readonly roots: string
  /**
   * The token that corresponds to the certificate. The token is not a secret, and is valid only when the certificate is
   * presented.
   */
  readonly token: string
}

/** Asks a config server for a client certificate. `credentials` must be those of a server of the cluster. */
export async function requestClientCertificate(
  configServers: readonly string[],
  credentials: Credentials,
  wanted: { readonly id: string; readonly lifetimeMs: number | null },
): Promise<ClientCertificate> {
  const { key, request } = await newRequest()
  const { chain, roots } = await askFirst(configServers, (address) =>
    askServer(address, { credentials }, '/client-certificate', { ...wanted, request }),
  )
  return { key, chain, roots, token: certificateToken(certificatesIn(chain)[0]!.publicKey) }
}
