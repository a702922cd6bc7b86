// /page/past: the history of all replicas of the group, for the dashboard's charts. `?span=MS` sets the
// time range.
import { askRoute } from '@coppice/runtime/internal/routes'
import { sendJson, type ObservedServer, type Handler } from '@coppice/runtime/server'
import type { Views } from '../cluster/views.ts'

const TIMEOUT_MS = 3_000

export function pastRoute(server: ObservedServer, views: Views): Handler<'/page/past'> {
  return async ({ response, url, who }) => {
    const { connect } = server
    const spanMs = Number(url.searchParams.get('span'))
    if (!(spanMs > 0))
      return sendJson(response, { error: 'the parameter "span" must be a duration in milliseconds' }, 400)
    const replicas = await views.of(who.group).replicas()
    if (connect === undefined) return {}
    const call = { group: who.group, query: { span: spanMs }, withinMs: TIMEOUT_MS }
    // The charts leave out a replica that does not answer.
    const parts = await Promise.allSettled(
      replicas.map(async ({ id, address }) => [id, await askRoute(address, '/history', connect, call)] as const),
    )
    return Object.fromEntries(parts.flatMap((part) => (part.status === 'fulfilled' ? [part.value] : [])))
  }
}
