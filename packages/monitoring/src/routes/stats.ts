// /stats: the server's statistics, as JSON.
import type { ServerStats } from '../metrics/stats.js'
import { sendJson, type Route } from '../http/route.js'

export function statsRoute(stats: () => ServerStats): Route {
  return { for: 'readers', answer: ({ response }) => sendJson(response, stats()) }
}
