// /stats: the server's statistics, as JSON.
import type { CallerCredentials } from '@coppice/runtime/server'
import type { ServerStats } from '../metrics/stats.js'
import { sendJson, type Route } from '../http/route.js'

export function statsRoute(stats: (who: CallerCredentials) => ServerStats): Route {
  return { for: 'readers', answer: ({ response, who }) => sendJson(response, stats(who)) }
}
