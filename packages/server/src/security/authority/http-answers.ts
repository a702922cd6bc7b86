// The handlers of the CA's JSON endpoints.
import type { CertificateName } from '@coppice/runtime'
import { HttpError } from '@coppice/runtime/server'
import * as z from 'zod'

/** Handles the requests to one path. `peer` is the identity in the caller's certificate. */
export type Answer = (body: unknown, peer: CertificateName | undefined) => Promise<object>

/** @internal Creates a handler that validates the request body against a schema. */
export function answering<T extends z.ZodType>(
  schema: T,
  answer: (asked: z.infer<T>, peer: CertificateName | undefined) => Promise<object>,
): Answer {
  return (body, peer) => {
    const asked = schema.safeParse(body)
    if (!asked.success) throw new HttpError(400, z.prettifyError(asked.error))
    return answer(asked.data, peer)
  }
}
