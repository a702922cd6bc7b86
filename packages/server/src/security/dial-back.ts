// POST /dial-back: before a host joins, a config server connects to the addresses that the host will advertise. The host
// answers there with a random text, which proves that the connection has reached it and not another process.
import { isIP } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { AdminClient } from '@coppice/clerk'
import { dialProblem, parseHostPort } from '@coppice/protocol'
import type { DialOutcome, ReplyOf } from '@coppice/protocol/internal/routes'
import { openHttp, plainConnect, readBody, secureConnect, tokenHash, type Connect } from '@coppice/runtime'
import type { CertificateName, Credentials } from '@coppice/runtime'
import * as z from 'zod'
import { askRoute } from '@coppice/runtime/internal/routes'
import { HttpError, questionOf, tokenlessRouter, type OnRequest } from '@coppice/runtime/server'
import { ASK_MS } from '../base/ask-server.ts'

const DIAL_MS = 3_000
const MAX_PROOF_BYTES = 64

const dialBackSchema = z.strictObject({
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

export function dialBackRouter(cluster: AdminClient, credentials: Credentials): OnRequest {
  return tokenlessRouter({
    '/dial-back': async (exchange) =>
      answerDialBack(await questionOf(exchange, dialBackSchema), cluster, credentials, exchange.asker.peer),
  })
}

async function answerDialBack(
  { secret, addresses, proof }: z.infer<typeof dialBackSchema>,
  cluster: AdminClient,
  credentials: Credentials,
  peer: CertificateName | undefined,
): Promise<ReplyOf<'/dial-back'>> {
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
  const asked = members.map(({ address }) => askRoute(address, '/tokens', connect, { withinMs: ASK_MS }))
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
    const response = await openHttp(address, '/dial-back', connect, AbortSignal.timeout(DIAL_MS))
    const text = await readBody(response, MAX_PROOF_BYTES).finally(() => response.destroy())
    return text === proof ? 'reached' : 'stranger'
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException
    if (isConnected) return 'stranger'
    if (syscall === 'getaddrinfo') return 'unresolved'
    return code === 'ECONNREFUSED' ? 'refused' : 'silent'
  }
}
