// Gives a new certificate to a server that has only one of a dropped CA, such as a standby config server that has missed
// both steps of a rotation. That certificate proves nothing, so the other server of the same host makes the request.
import { nodeIdSchema, type ConfigState } from '@coppice/protocol'
import { areIdsOfOneHost, sharesHost } from '@coppice/protocol/internal/helpers'
import type { CertificateName, Credentials } from '@coppice/runtime'
import { HttpError } from '@coppice/runtime/server'
import { z } from 'zod'
import { askFirst, askServer } from './ask.js'
import type { Authority } from './authority.js'
import { rankOfChain } from './authority-texts.js'
import { certificateOf, hostsIn } from './certificates.js'
import { renewedSchema } from './messages.js'
import { checkNotOlder } from './renewal.js'
import { newRequest } from './request.js'
import { shownCertificate } from './shown-certificate.js'

/** POST /reissue, with the certificate of the host's other server. */
export const reissueSchema = z.strictObject({
  id: nodeIdSchema,
  request: z.string().max(20_000),
  hosts: z.array(z.string().min(1).max(255)),
})

/**
 * If the two servers of a host have no CA in common, gets a certificate for the one with the older CA. A running server
 * rereads its files. Resolves with whether there was such a server.
 * @internal
 */
export async function reissueOutdated(
  one: Credentials,
  other: Credentials,
  configServers: readonly string[],
): Promise<boolean> {
  if (one.rootFingerprints.some((ca) => other.rootFingerprints.includes(ca))) return false
  const [outdated, current] = rankOfChain(one.chain) < rankOfChain(other.chain) ? [one, other] : [other, one]
  const { key, request } = await newRequest()
  const question = { id: outdated.name.id, request, hosts: hostsIn(certificateOf(outdated.chain)!) }
  const renewed = await askFirst(configServers, async (address) => {
    const answer = await askServer(address, { credentials: current }, '/reissue', question, renewedSchema)
    checkNotOlder(address, answer.chain, rankOfChain(current.chain))
    return answer
  })
  outdated.replace({ key, ...renewed })
  return true
}

/** `state` is the server's own copy of the register, because outdated certificates may have cost the quorum. */
export async function answerReissue(
  { id, request, hosts }: z.infer<typeof reissueSchema>,
  peer: CertificateName | undefined,
  authority: Authority,
  state: ConfigState | undefined,
): Promise<z.infer<typeof renewedSchema>> {
  if (peer === undefined || peer.role === 'client') throw new HttpError(403, 'only servers may make this request')
  if (state === undefined) throw new HttpError(503, 'this config server does not know the servers yet')
  const role = peer.role === 'config' ? 'replica' : 'config'
  const [configId, replicaId] = role === 'config' ? [id, peer.id] : [peer.id, id]
  const voter = state.configServers.find((each) => each.id === configId)
  const replica = state.servers.find((each) => each.id === replicaId)
  // The register has no address of a config server on standby. A free choice of its id would evade `--without`.
  const isOwnStandby = role === 'config' && id.slice(1) === peer.id.slice(1)
  const isBeside = replica !== undefined && (voter === undefined ? isOwnStandby : sharesHost(voter, replica))
  if (!isBeside || !areIdsOfOneHost(configId, replicaId))
    throw new HttpError(403, `${peer.id} and ${id} are not the servers of one host`)
  const excluded = [id, peer.id].find((each) => authority.leavesOut(each))
  if (excluded !== undefined) throw new HttpError(403, `${excluded} was excluded when the CA was replaced`)
  // Otherwise the key of a replica would be enough to act as a working voter, and to fetch the key of the CA.
  const registered = role === 'config' ? voter : replica
  if (registered !== undefined && (await showsValidCertificate(registered.address, authority)))
    throw new HttpError(403, `${id} has a valid certificate, and renews it by itself`)
  return { chain: await authority.issue(request, { role, id }, hosts), roots: authority.roots }
}

function showsValidCertificate(address: string, { roots }: Authority): Promise<boolean> {
  return shownCertificate(address, { ca: roots }).then(
    () => true,
    () => false,
  )
}
