// The dashboard's lists and changes: forwards each request to a member of the group, with the viewer's token.
import type { RoutePath } from '@coppice/protocol/internal/routes'
import { askHttp, NO_ROUTE, randomId, readBody, type HttpAnswer } from '@coppice/runtime'
import { HttpError, sendText, type Call, type ObservedServer } from '@coppice/runtime/server'
import type { IncomingMessage } from '../http/node-types.ts'
import type { Views } from '../cluster/views.ts'
import { askingFor } from '../http/callers.ts'
import { askAnyMember, type Member } from './forward.ts'

const PING_TIMEOUT_MS = 3_000
/** Holds the largest value that the key browser edits, in hexadecimal. */
const MAX_REQUEST_BYTES = 1024 * 1024
/** Longer than the member waits for its group. */
const TIMEOUT_MS = 40_000

type Forwarder = (call: Call) => Promise<void>

export function tableRoute(server: ObservedServer, views: Views, path: RoutePath): Forwarder {
  return async (call) => {
    const { response } = call
    const { status, body } = await askAnyMember(await membersFor(call, server, views, path))
    if (status === 401) throw new HttpError(status, body.trim())
    // Only a user-defined state machine has pending work, and only the key-value store has keys.
    if (status === NO_ROUTE) return void response.writeHead(204).end()
    response.writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store' }).end(body)
  }
}

/** Changes a key or a lock. Several members may get the request, which takes effect once because of its `requestId`. */
export function keyChangeRoute(server: ObservedServer, views: Views): Forwarder {
  return changeRoute(async (call, question) =>
    askAnyMember(await membersFor(call, server, views, '/keys/change', { ...question, requestId: randomId() })),
  )
}

/** Changes a queue or pending work. Such a request must not be repeated, so it goes to the first member that responds. */
export function workChangeRoute(server: ObservedServer, views: Views, path: RoutePath): Forwarder {
  return changeRoute(async (call, question) => {
    const members = await membersFor(call, server, views, path, question)
    const { member } = await askAnyMember<{ status: number; member: Member<HttpAnswer> }>(
      members.map((each) => ({ ...each, ask: () => each.ping().then(() => ({ status: 200, member: each })) })),
    )
    return member.ask()
  })
}

/** The group checks the viewer's token. */
function changeRoute(send: (call: Call, question: object) => Promise<HttpAnswer>): Forwarder {
  return async (call) => {
    const { status, body } = await send(call, await readPageRequest(call.request)).catch((error: Error) => {
      if (error instanceof HttpError) throw error
      throw new HttpError(502, `No member has confirmed the change, so its outcome is unknown: ${error.message}`)
    })
    if (status === 401) throw new HttpError(status, body.trim())
    sendText(call.response, body.trim(), status)
  }
}

/** The members that respond, primary first. Other replicas would answer from an outdated state. */
async function membersFor(
  { url, who }: Call,
  { connect }: ObservedServer,
  views: Views,
  path: RoutePath,
  question?: object,
): Promise<Member<HttpAnswer>[]> {
  const view = views.of(who.group)
  const members = await view.members()
  // The group may be about to form, so the page keeps asking.
  if (view.isGroupUnknown) throw new HttpError(503, `The cluster has no group named ${who.group}.`)
  if (members.length === 0 || connect === undefined) throw new HttpError(503, 'no member of the group answers')
  const asked = { group: who.group, headers: askingFor(who), question, withinMs: TIMEOUT_MS }
  return members.map(({ address }) => ({
    ask: () => askHttp(address, path + url.search, connect, asked),
    ping: () => askHttp(address, '/livez', connect, { withinMs: PING_TIMEOUT_MS }),
  }))
}

/** Returns the JSON body of a request for a change. */
export async function readPageRequest(request: IncomingMessage): Promise<Record<string, unknown>> {
  const body = await readBody(request, MAX_REQUEST_BYTES)
  if (body === undefined) throw new HttpError(413, 'the value is too large for the dashboard; use "coppice kv put"')
  try {
    return { ...(JSON.parse(body || '{}') as object) }
  } catch {
    throw new HttpError(400, 'the body must be JSON')
  }
}
