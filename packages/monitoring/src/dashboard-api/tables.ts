// /page/keys, /page/locks, /page/sessions and /page/work with their actions: forwards the request to a member of the group, with the
// viewer's token.
import { askHttp, pathOfGroup, readBody } from '@coppice/runtime'
import { HttpError } from '@coppice/runtime/server'
import type { IncomingMessage } from '../http/node-types.js'
import type { Views } from '../cluster/views.js'
import { sendText, type Route } from '../http/route.js'
import type { ObservedServer } from '../observed-server.js'
import { askingFor } from '../http/callers.js'

const TIMEOUT_MS = 3_000
/** Holds the largest value that the key browser edits, in hexadecimal. */
const MAX_REQUEST_BYTES = 1024 * 1024
/** Longer than the member waits for its group. */
const CHANGE_TIMEOUT_MS = 40_000
/** A server takes an unknown path for a WebSocket request that lacks its upgrade. */
const NO_SUCH_PATH = 426

export function tableRoute(
  server: ObservedServer,
  views: Views,
  path: '/keys' | '/locks' | '/sessions' | '/work',
): Route {
  return {
    for: 'readers',
    answer: async ({ response, url, who }) => {
      const { connect } = server
      const [member] = await views.of(who.group).replicas()
      if (member === undefined || connect === undefined)
        return sendText(response, 'no member of the group answers', 503)
      const asked = { headers: askingFor(who), withinMs: path === '/keys' ? CHANGE_TIMEOUT_MS : TIMEOUT_MS }
      const { status, body } = await askHttp(member.address, pathOfGroup(path + url.search, who.group), connect, asked)
      if (status === 401) throw new HttpError(status, body.trim())
      // Only a user-defined state machine has pending work, and only the key-value store has keys.
      if (status === NO_SUCH_PATH && (path === '/work' || path === '/keys')) return void response.writeHead(204).end()
      response.writeHead(status, { 'content-type': 'application/json', 'cache-control': 'no-store' }).end(body)
    },
  }
}

/** Changes a key, a lock or pending work. The group checks the viewer's token. */
export function changeRoute(
  server: ObservedServer,
  views: Views,
  path: '/keys/change' | '/work/cancel' | '/work/retry',
): Route {
  return {
    for: 'readers',
    method: 'POST',
    isPageAction: true,
    answer: async ({ request, response, url, who }) => {
      const question = await readPageRequest(request)
      const { connect } = server
      const [member] = await views.of(who.group).replicas()
      if (member === undefined || connect === undefined)
        return sendText(response, 'no member of the group answers', 503)
      const asked = { headers: askingFor(who), question, withinMs: CHANGE_TIMEOUT_MS }
      const { status, body } = await askHttp(member.address, pathOfGroup(path + url.search, who.group), connect, asked)
      if (status === 401) throw new HttpError(status, body.trim())
      sendText(response, body.trim(), status)
    },
  }
}

/** @internal Returns the JSON body of a request for a change. */
export async function readPageRequest(request: IncomingMessage): Promise<Record<string, unknown>> {
  const body = await readBody(request, MAX_REQUEST_BYTES)
  if (body === undefined) throw new HttpError(413, 'the value is too large for the dashboard; use "coppice kv put"')
  try {
    return { ...(JSON.parse(body || '{}') as object) }
  } catch {
    throw new HttpError(400, 'the body must be JSON')
  }
}
