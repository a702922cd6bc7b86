// The requests about certificates, as JSON over HTTPS. The table of routes has their replies.
import { nodeIdSchema } from '@coppice/protocol'
import * as z from 'zod'

const pem = z.string().max(20_000)
const host = z.string().min(1).max(255)
const role = z.enum(['config', 'replica'])

/** POST /join. One request counts as one use of the join secret, however many certificates it asks for. */
export const joinSchema = z.strictObject({
  secret: z.string().max(100),
  servers: z
    .array(z.strictObject({ role, request: pem, hosts: z.array(host).max(16) }))
    .min(1)
    .max(16),
})

/**
 * POST /renew. The caller sends its current certificate, which may have expired, and a new certificate signing request.
 * The caller signs that request with the current certificate's private key.
 */
export const renewSchema = z.strictObject({ certificate: pem, request: pem, signature: z.base64().max(1_000) })

const authority = z.strictObject({ key: pem, certificates: pem, leftOut: z.array(nodeIdSchema) }).nullable()
/** POST /authority, between config servers: each sends its CA, and both keep the newer one. */
export const exchangeSchema = z.strictObject({ authority })

/** POST /renew-now, from a config server: the receiver renews its certificate. */
export const renewNowSchema = z.strictObject({})
