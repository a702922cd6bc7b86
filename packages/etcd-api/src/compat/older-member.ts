// Keeps the JSON API available during a rolling upgrade. Until every member supports state machine version vkv/7, only
// a member that still runs an earlier release can serve etcd writes. An upgraded replica therefore forwards its
// requests to such a member.
import { request as httpRequest } from 'node:http'
import { pipeline } from 'node:stream/promises'
import type { GroupAccess } from '@coppice/replica/server'
import { askHttp } from '@coppice/runtime'
import { timedOut } from '../errors.js'
import type { IncomingMessage, ServerResponse } from '../node-types.js'
import type { Call } from '../services/method.js'
import type { Store } from '../store/store.js'

/** The version that the gateway of an earlier release reports. */
const OLDER_VERSION = '3.4.0'
const PROBE_TIMEOUT_MS = 500

interface JsonRequest {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly body: Uint8Array
}

/** Returns false if no member runs an earlier release. */
export async function forwardToOlderMember(call: Call, store: Store, json: JsonRequest): Promise<boolean> {
  const { access } = call.gateway
  const address = await findOlderMember(access, store)
  if (address === undefined) return false
  await forward(access, address, json, call.signal).catch((error: unknown) => {
    throw timedOut(`${address}: ${(error as Error).message}`)
  })
  return true
}

/** Returns the address of a member that runs an earlier release, if one answers. */
async function findOlderMember({ id, connect }: GroupAccess, { clerk }: Store): Promise<string | undefined> {
  const { members = [], servers = [] } = clerk.configuration ?? {}
  const probe = async (address: string): Promise<string> => {
    const { body } = await askHttp(address, '/version', connect, { withinMs: PROBE_TIMEOUT_MS })
    if ((JSON.parse(body) as { etcdserver?: unknown }).etcdserver === OLDER_VERSION) return address
    throw new Error(`${address} is upgraded`)
  }
  const others = servers.filter((server) => server.id !== id && members.includes(server.id))
  // Members that do not answer are skipped, like those that are already upgraded.
  return Promise.any(others.map(({ address }) => probe(address))).catch(() => undefined)
}

/**
 * Forwards a request to a member that runs an earlier release. That member authorizes the request by the authorization
 * header alone, as it does for a direct caller.
 */
async function forward(
  { connect }: GroupAccess,
  address: string,
  { request, response, body }: JsonRequest,
  signal: AbortSignal,
): Promise<void> {
  const socket = await connect(address)
  const { authorization } = request.headers
  const headers = { host: 'localhost', ...(authorization === undefined ? {} : { authorization }) }
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    const options = { createConnection: () => socket, path: request.url, method: 'POST', headers, signal }
    httpRequest(options, resolve).on('error', reject).end(body)
  })
  response.writeHead(answer.statusCode ?? 502, { 'content-type': 'application/json', 'x-accel-buffering': 'no' })
  await pipeline(answer, response)
}
