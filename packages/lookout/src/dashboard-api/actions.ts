// /page/do: performs the actions of the dashboard's buttons, in development clusters only.
import { readBody } from '@coppice/runtime'
import { nodeIdSchema } from '@coppice/protocol'
import type { IncomingMessage } from '../http/node-types.js'
import { sendText, type Route } from '../http/route.js'
import type { DashboardAction, ServerSupervisor } from '../observed-server.js'

const ACTIONS: readonly DashboardAction['what'][] = ['kill', 'pause', 'resume', 'handover']
const MAX_BYTES = 1_000

export function actionRoute(supervisor: ServerSupervisor | undefined): Route {
  return {
    for: 'readers',
    method: 'POST',
    audit: 'dashboard.action',
    answer: async ({ request, response, auditDetails = {} }) => {
      const { carryOut } = supervisor ?? {}
      if (carryOut === undefined)
        return sendText(response, 'this action is available only in a cluster started by "coppice dev"', 403)
      if (!isOwnPage(request))
        return sendText(response, 'only the dashboard of this server may request this action', 403)
      const action = actionIn((await readBody(request, MAX_BYTES)) ?? '')
      if (action === undefined) return sendText(response, `the action must be one of ${ACTIONS.join(', ')}`, 400)
      Object.assign(auditDetails, action)
      const done = await carryOut(action).then(
        (message) => ({ message, status: 200 }),
        (error: Error) => ({ message: error.message, status: 409 }),
      )
      sendText(response, done.message, done.status)
    },
  }
}

/**
 * Whether the request comes from the dashboard itself. This check protects against cross-site requests. A page that is
 * listed in --allow-origin may query this server, but may not perform the dashboard's actions. The JSON content type is
 * required because it makes a browser send a preflight request. A reverse proxy may replace the Host header, but a
 * browser's own verdict in Sec-Fetch-Site passes through it.
 * @internal
 */
export function isOwnPage({ headers }: IncomingMessage): boolean {
  const { origin, host } = headers
  if (headers['content-type'] !== 'application/json') return false
  if (headers['sec-fetch-site'] === 'same-origin') return true
  return origin === undefined || (URL.canParse(origin) && new URL(origin).host === host)
}

function actionIn(text: string): DashboardAction | undefined {
  try {
    const { what, id } = JSON.parse(text) as Partial<DashboardAction>
    return what !== undefined && ACTIONS.includes(what) && nodeIdSchema.safeParse(id).success
      ? { what, id: id! }
      : undefined
  } catch {
    return undefined
  }
}
