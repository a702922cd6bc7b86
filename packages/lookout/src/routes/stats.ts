// /stats: the server's statistics, as JSON.
import type { ServerStats } from '../stats.js'
import { sendJson, type Route } from '../route.js'

export function statsRoute(stats: () => ServerStats): Route {
  return { for: 'readers', answer: ({ response }) => sendJson(response, stats()) }
}
