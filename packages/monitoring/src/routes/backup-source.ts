// /backup/source: what the command must know to choose the replica that supplies a group's backup. The admin of the
// cluster may ask it here, although the group's own connections do not accept that token.
import { sendJson, sendText, type ObservedServer, type Route } from '@coppice/runtime/server'
import { configurationOf } from '../ask-itself.js'

export function backupSourceRoute(server: ObservedServer): Route {
  return {
    for: 'readers',
    isForClusterAdmin: true,
    answer: async ({ response, who }) => {
      const answer = await server.ask(who, { kind: 'status', requestId: 1 })
      if (answer.kind !== 'statusAnswer') return sendText(response, `${server.id} did not return its status`, 503)
      sendJson(response, { status: answer.status, configuration: await configurationOf(server) })
    },
  }
}
