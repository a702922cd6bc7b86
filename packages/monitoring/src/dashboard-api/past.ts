// /page/past: the history of all replicas of the group, for the dashboard's charts. `?span=MS` sets the
// time range.
import { askHttp, pathOfGroup, type Connect } from '@coppice/runtime'
import { sendJson, type Route, type ObservedServer } from '@coppice/runtime/server'
import type { Place } from '../cluster/known-server.js'
import type { Views } from '../cluster/views.js'

const TIMEOUT_MS = 3_000

export function pastRoute(server: ObservedServer, views: Views): Route {
  return {
    for: 'readers',
    answer: async ({ response, url, who }) => {
      const { connect } = server
      const spanMs = Number(url.searchParams.get('span'))
      if (!(spanMs > 0))
        return sendJson(response, { error: 'the parameter "span" must be a duration in milliseconds' }, 400)
      const replicas = await views.of(who.group).replicas()
      const parts = await Promise.all(
        replicas.map((place) =>
          pastOf(place, pathOfGroup(`/history?span=${spanMs}`, who.group), connect).catch(() => []),
        ),
      )
      sendJson(response, Object.fromEntries(parts.flat()))
    },
  }
}

async function pastOf({ id, address }: Place, path: string, connect?: Connect): Promise<[string, object][]> {
  if (connect === undefined) return []
  const { status, body } = await askHttp(address, path, connect, { withinMs: TIMEOUT_MS })
  return status === 200 ? [[id, JSON.parse(body) as object]] : []
}
