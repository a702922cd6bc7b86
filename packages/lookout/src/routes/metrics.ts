// /metrics: the statistics of all groups of this process in Prometheus format. `?group=NAME` selects one group.
import type { ServerStats } from '../metrics/stats.js'
import type { Metric } from '../metrics/metric.js'
import { labelledMetricsOf } from '../metrics/server-metrics.js'
import type { Route } from '../http/route.js'

export function metricsRoute(
  stats: () => ServerStats,
  additionalGroups: () => readonly ServerStats[],
  foreign?: () => Promise<Metric[]>,
): Route {
  return {
    for: 'readers',
    answer: async ({ response, url }) => {
      // Import the metrics library on demand, so that a server that is never scraped does not load it.
      const { CONTENT_TYPE, expositionOf } = await import('../metrics/exposition.js')
      const others = url.searchParams.has('group') ? [] : additionalGroups()
      // The alerts of other systems aggregate over servers, which a label with the server's name would prevent.
      const unlabelled = { metrics: (await foreign?.()) ?? [], labels: {} }
      const text = await expositionOf([...labelledMetricsOf(stats(), others), unlabelled])
      response.writeHead(200, { 'content-type': CONTENT_TYPE, 'cache-control': 'no-store' }).end(text)
    },
  }
}
