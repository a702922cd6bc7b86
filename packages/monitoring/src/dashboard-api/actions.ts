// /page/do: performs the actions of the dashboard's buttons, in development clusters only.
import { readBody } from '@coppice/runtime'
import { nodeIdSchema, type DashboardAction, type ServerSupervisor } from '@coppice/protocol'
import { sendText, type Handler } from '@coppice/runtime/server'

const ACTIONS: readonly DashboardAction['what'][] = ['kill', 'pause', 'resume', 'handover']
const MAX_BYTES = 1_000

export function actionRoute(supervisor: ServerSupervisor | undefined): Handler<'/page/do'> {
  return async ({ request, response, auditDetails = {} }) => {
    const { carryOut } = supervisor ?? {}
    if (carryOut === undefined)
      return sendText(response, 'this action is available only in a cluster started by "coppice dev"', 403)
    const action = actionIn((await readBody(request, MAX_BYTES)) ?? '')
    if (action === undefined) return sendText(response, `the action must be one of ${ACTIONS.join(', ')}`, 400)
    Object.assign(auditDetails, action)
    const done = await carryOut(action).then(
      (message) => ({ message, status: 200 }),
      (error: Error) => ({ message: error.message, status: 409 }),
    )
    sendText(response, done.message, done.status)
  }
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
