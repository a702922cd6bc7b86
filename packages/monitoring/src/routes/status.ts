// /status: a line of "coppice status", as JSON.
import { sendJson, type ObservedServer, type Route } from '@coppice/runtime/server'

export function statusRoute(server: ObservedServer): Route {
  return {
    for: 'readers',
    answer: async ({ response, who }) => {
      const answer = await server.ask(who, { kind: 'status', requestId: 1 })
      if (answer.kind !== 'statusAnswer') throw new Error('the server did not return its status')
      sendJson(response, answer.status)
    },
  }
}
