// Gives a new certificate to a server that has only one of a dropped CA, such as an idle config server that has missed
// both steps of a rotation. That certificate proves nothing, so the other server of the same host makes the request.
// The key of that other server is not enough: the request is signed with the key that is shown at the outdated one's address.
import { verify, type KeyObject } from 'node:crypto'
import { TLSSocket } from 'node:tls'
import { nodeIdSchema, parseHostPort, textOfHostPort, type ConfigState, type NodeId } from '@coppice/protocol'
import { areIdsOfOneHost, REPLICA_PORT_OFFSET, sharesHost } from '@coppice/protocol/internal/helpers'
import type { ReplyOf } from '@coppice/protocol/internal/routes'
import { certificateFrom, type CertificateName, type Credentials, type Listener } from '@coppice/runtime'
import { unverifiedConnect } from '@coppice/runtime/internal/helpers'
import * as z from 'zod'
import { HttpError } from '@coppice/runtime/server'
import { askFirst, askServer } from '../ask.ts'
import type { Authority } from '../ca/authority.ts'
import { rankOfChain } from '../ca/authority-texts.ts'
import { certificateOf, hostsIn } from '../x509/certificates.ts'
import { checkNotOlder, signatureOf } from './renewal.ts'
import { newRequest } from '../x509/request.ts'

/** POST /reissue, with the certificate of the host's other server. */
export const reissueSchema = z.strictObject({
  id: nodeIdSchema,
  request: z.string().max(20_000),
  signature: z.string().max(2_000),
  hosts: z.array(z.string().min(1).max(255)),
})

/**
 * If the two servers of a host have no CA in common, gets a certificate for the one with the older CA. A running server
 * rereads its files. `standIn` shows the certificate of one that does not run.
 * Resolves with whether there was such a server.
 */
export async function reissueOutdated(
  one: Credentials,
  other: Credentials,
  configServers: readonly string[],
  standIn?: (outdated: Credentials) => Promise<Listener | undefined>,
): Promise<boolean> {
  if (one.rootFingerprints.some((ca) => other.rootFingerprints.includes(ca))) return false
  const [outdated, current] = rankOfChain(one.chain) < rankOfChain(other.chain) ? [one, other] : [other, one]
  const { key, request } = await newRequest()
  const hosts = hostsIn(certificateOf(outdated.chain)!)
  const question = { id: outdated.name.id, request, signature: signatureOf(request, outdated), hosts }
  const listener = await standIn?.(outdated)
  const { chain, roots } = await askFirst(configServers, async (address) => {
    const answer = await askServer(address, { credentials: current }, '/reissue', question)
    checkNotOlder(address, answer.chain, rankOfChain(current.chain))
    return answer
  }).finally(() => listener?.close())
  outdated.replace({ key, chain, roots })
  return true
}

/** `state` is the server's own copy of the register, because outdated certificates may have cost the quorum. */
export async function answerReissue(
  { id, request, signature, hosts }: z.infer<typeof reissueSchema>,
  peer: CertificateName,
  authority: Authority,
  state: ConfigState | undefined,
): Promise<ReplyOf<'/reissue'>> {
  if (state === undefined) throw new HttpError(503, 'this config server does not know the servers yet')
  const role = peer.role === 'config' ? 'replica' : 'config'
  const [configId, replicaId] = role === 'config' ? [id, peer.id] : [peer.id, id]
  const voter = state.configServers.find((each) => each.id === configId)
  const replica = state.servers.find((each) => each.id === replicaId)
  // The register has no address of an idle config server. A free choice of its id would evade `--without`.
  const isOwnIdleServer = role === 'config' && id.slice(1) === peer.id.slice(1)
  const isBeside = replica !== undefined && (voter === undefined ? isOwnIdleServer : sharesHost(voter, replica))
  if (!isBeside || !areIdsOfOneHost(configId, replicaId))
    throw new HttpError(403, `${peer.id} and ${id} are not the servers of one host`)
  const excluded = [id, peer.id].find((each) => authority.leavesOut(each))
  if (excluded !== undefined) throw new HttpError(403, `${excluded} was excluded when the CA was replaced`)
  const key = await keyShownBy(id, role === 'config' ? configAddressBeside(replica.address) : replica.address)
  if (!verify('sha256', Buffer.from(request), key, Buffer.from(signature, 'base64')))
    throw new HttpError(403, `the request is not signed with the key of ${id}`)
  return { chain: await authority.issue(request, { role, id }, hosts), roots: authority.roots }
}

function configAddressBeside(replicaAddress: string): string {
  const { host, port } = parseHostPort(replicaAddress)!
  return textOfHostPort({ host, port: port - REPLICA_PORT_OFFSET })
}

async function keyShownBy(id: NodeId, address: string): Promise<KeyObject> {
  const failure = (why: string): HttpError => new HttpError(503, `${id} shows no certificate at ${address}: ${why}`)
  const socket = await unverifiedConnect(address).catch(({ message }: Error) => Promise.reject(failure(message)))
  const certificate = socket instanceof TLSSocket ? certificateFrom(socket) : undefined
  socket.destroy()
  if (certificate === undefined) throw failure('it does not use TLS')
  return certificate.publicKey
}
