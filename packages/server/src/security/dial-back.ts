// POST /dial-back: before a host joins, a config server connects to the addresses that the host will advertise. The host
// answers there with a random text, which proves that the connection has reached it and not another process.
import { isIP } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { AdminClient } from '@coppice/clerk'
import type { TokenFingerprints } from '@coppice/monitoring/diagnostics'
import { dialProblem, parseHostPort } from '@coppice/protocol'
import { askHttp, openHttp, plainConnect, readBody, secureConnect, tokenHash, type Connect } from '@coppice/runtime'
import type { CertificateName, Credentials } from '@coppice/runtime'
import { HttpError } from '@coppice/runtime/server'
import * as z from 'zod'
import { ASK_MS } from '../base/ask-server.js'

export const DIAL_BACK_PATH = '/dial-back'
const DIAL_MS = 3_000
const MAX_PROOF_BYTES = 64

export const dialBackSchema = z.strictObject({
  /** The join secret. The request does not count as a use of it. A host that has its certificates shows one instead. */
  secret: z.string().max(100),
  addresses: z
    .array(
      z
        .string()
        .max(255)
        .refine((address) => dialProblem(address) === undefined),
    )
    .max(2),
  proof: z.string().min(1).max(MAX_PROOF_BYTES),
})

/** `stranger`: something accepted the connection, but did not send the proof. */
const outcomeSchema = z.enum(['reached', 'unresolved', 'refused', 'silent', 'stranger'])
export type DialOutcome = z.infer<typeof outcomeSchema>
/** One outcome for each address. Null if the secret admits no host, for which POST /join gives the reason. */
export const dialedBackSchema = z.object({ outcomes: z.array(outcomeSchema).nullable() })

export async function answerDialBack(
  { secret, addresses, proof }: z.infer<typeof dialBackSchema>,
  cluster: AdminClient,
  credentials: Credentials,
  peer: CertificateName | undefined,
): Promise<z.infer<typeof dialedBackSchema>> {
  // Otherwise anyone could have this server scan the ports of its network.
  const isServer = peer !== undefined && peer.role !== 'client'
  if (!isServer && !(await admitsHost(secret, cluster, credentials))) return { outcomes: null }
  return { outcomes: await Promise.all(addresses.map((address) => dial(address, proof))) }
}

/** Checks a join secret without using it up, so that a host can try again after its firewall has been opened. */
async function admitsHost(secret: string, cluster: AdminClient, credentials: Credentials): Promise<boolean> {
  const [tokens, { state }] = await Promise.all([cluster.tokens.list(), cluster.getGroup()])
  const connect: Connect = (address) => secureConnect(address, { credentials })
  const members = state.servers.filter(({ id }) => state.members.includes(id))
  const asked = members.map(async ({ address }) => {
    const { status, body } = await askHttp(address, '/tokens', connect, { withinMs: ASK_MS })
    if (status !== 200) throw new Error(body)
    return JSON.parse(body) as TokenFingerprints[]
  })
  const known = await Promise.any(asked).catch(() => {
    throw new HttpError(503, 'no member of the group can verify the join line now')
  })
  const hash = tokenHash(secret)
  const id = known.find(({ fingerprints }) => fingerprints.some((each) => hash.startsWith(each)))?.id
  const token = tokens.find((each) => each.id === id)
  return token?.scopes.includes('join') === true && !token.revoked && token.expiresInMs !== 0 && token.usesLeft !== 0
}

/** Dials with TLS and a server name, as servers and clients do, because a forwarder may pass nothing else. */
async function dial(address: string, proof: string): Promise<DialOutcome> {
  let isConnected = false
  const connect: Connect = async () => {
    const socket = await plainConnect(address)
    isConnected = true
    const { host } = parseHostPort(address)!
    // The host may have no certificate of the cluster yet. The request carries no secret, and the proof identifies the host.
    return connectTls({ socket, servername: isIP(host) === 0 ? host : '', rejectUnauthorized: false })
  }
  try {
    const response = await openHttp(address, DIAL_BACK_PATH, connect, AbortSignal.timeout(DIAL_MS))
    const text = await readBody(response, MAX_PROOF_BYTES).finally(() => response.destroy())
    return text === proof ? 'reached' : 'stranger'
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException
    if (isConnected) return 'stranger'
    if (syscall === 'getaddrinfo') return 'unresolved'
    return code === 'ECONNREFUSED' ? 'refused' : 'silent'
  }
}
