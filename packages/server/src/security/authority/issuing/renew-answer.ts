// A config server's handler for a certificate renewal. The old certificate may have expired, for example because the
// host was off for a month. The caller only has to prove that it has the old certificate's key.
import { verify } from 'node:crypto'
import type { ReplyOf } from '@coppice/protocol/internal/routes'
import { nameIn } from '@coppice/runtime'
import type * as z from 'zod'
import { HttpError } from '@coppice/runtime/server'
import type { Authority } from '../ca/authority.ts'
import { certificateOf } from '../x509/certificates.ts'
import type { renewSchema } from '../messages.ts'
import { hostsFor } from '../x509/request.ts'

export async function answerRenew(
  { certificate, request, signature }: z.infer<typeof renewSchema>,
  authority: Authority,
): Promise<ReplyOf<'/renew'>> {
  const shown = certificateOf(certificate)
  const name = shown && nameIn(shown)
  if (shown === undefined || name === undefined || name.role === 'client')
    throw new HttpError(403, 'the certificate is not a server certificate')
  if (name.cluster !== authority.cluster || !authority.hasIssued(shown))
    throw new HttpError(
      403,
      `the certificate of ${name.id} is not from the CA of this cluster; its host must join the cluster`,
    )
  if (authority.leavesOut(name.id))
    throw new HttpError(403, `${name.id} was excluded when the CA was replaced, so it cannot get a certificate`)
  if (!verify('sha256', Buffer.from(request), shown.publicKey, Buffer.from(signature, 'base64')))
    throw new HttpError(403, `the request is not signed with the key of ${name.id}`)
  return { chain: await authority.issue(request, name, await hostsFor(request, shown)), roots: authority.roots }
}
