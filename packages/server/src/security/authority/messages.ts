// The JSON messages about certificates, sent over HTTPS. Each path has a request and a response; a refusal has an
// `error` message.
import { configServerSchema, nodeIdSchema } from '@coppice/protocol'
import * as z from 'zod'
import { trustItemsSchema } from './settings/client-trust.js'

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
/** The response to POST /join. `servers` has the same order as in the request. */
export const joinedSchema = z.object({
  cluster: z.string(),
  servers: z.array(z.object({ id: nodeIdSchema, chain: pem })),
  roots: pem,
  /** The config server's authentication mode, which the new servers adopt. */
  door: z.enum(['both', 'closed']),
  configServers: z.array(z.strictObject({ id: nodeIdSchema, address: configServerSchema.shape.address })),
  /** The CAs of users, so that the new servers accept those users from their first moment. */
  clientTrust: trustItemsSchema.default([]),
})

/**
 * POST /renew. The caller sends its current certificate, which may have expired, and a new certificate signing request.
 * The caller signs that request with the current certificate's private key.
 */
export const renewSchema = z.strictObject({ certificate: pem, request: pem, signature: z.base64().max(1_000) })
export const renewedSchema = z.object({ chain: pem, roots: pem })

const authority = z.strictObject({ key: pem, certificates: pem, leftOut: z.array(nodeIdSchema) }).nullable()
/** POST /authority, between config servers: each sends its CA, and both keep the newer one. */
export const exchangeSchema = z.strictObject({ authority })
export const exchangedSchema = z.object({ authority })

/** POST /renew-now, from a config server: the receiver renews its certificate. */
export const renewNowSchema = z.strictObject({})
export const renewedNowSchema = z.object({ serial: z.string() })

export const refusalSchema = z.object({ error: z.string() })
