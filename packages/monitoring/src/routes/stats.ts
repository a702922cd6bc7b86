// /stats: the server's statistics, as JSON.
import { sendJson, type CallerCredentials, type Route } from '@coppice/runtime/server'
import type { ServerStats } from '../metrics/stats.js'

export function statsRoute(stats: (who: CallerCredentials) => ServerStats): Route {
  return { for: 'readers', answer: ({ response, who }) => sendJson(response, stats(who)) }
}
