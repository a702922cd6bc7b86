// /metrics: the statistics of all groups of this process in Prometheus format. `?group=NAME` selects one group.
import type { ServerStats } from '../metrics/stats.js'
import { labelledMetricsOf } from '../metrics/server-metrics.js'
import type { Route } from '../http/route.js'

export function metricsRoute(stats: () => ServerStats, additionalGroups: () => readonly ServerStats[]): Route {
  return {
    for: 'readers',
    answer: async ({ response, url }) => {
      // Import the metrics library on demand, so that a server that is never scraped does not load it.
      const { CONTENT_TYPE, expositionOf } = await import('../metrics/exposition.js')
      const others = url.searchParams.has('group') ? [] : additionalGroups()
      const text = await expositionOf(labelledMetricsOf(stats(), others))
      response.writeHead(200, { 'content-type': CONTENT_TYPE, 'cache-control': 'no-store' }).end(text)
    },
  }
}
