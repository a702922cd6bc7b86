// What `coppice secure` says to the servers of a running cluster, as JSON over HTTP at their own
// ports.
import { nodeIdSchema } from '@coppice/protocol'
import { z } from 'zod'

const pem = z.string().max(20_000)

/** /door, by anybody: how a server admits others. Its certificate tells no less. */
export const doorSchema = z.object({
  id: nodeIdSchema,
  door: z.enum(['open', 'both', 'closed']),
  /** Fingerprints of the CAs that it trusts; none while it is open. */
  ca: z.array(z.string()),
})
/** How a server admits others. */
export type DoorAnswer = z.infer<typeof doorSchema>

/** /request, of an open server: what it wants a certificate for. */
export const requestSchema = z.object({ request: pem })

/** /certificate, to that server: from then on it takes TLS, too. Answered with its door. */
export const certificateSchema = z.strictObject({ chain: pem, roots: pem })

/** /close, by a server of its cluster: from then on it takes nothing else. Answered with its door. */
export const closeSchema = z.strictObject({})
