// /metrics: the statistics of all groups of this process in Prometheus format. `?group=NAME` selects one group.
import type { Metric } from '@coppice/protocol/internal/helpers'
import type { CallerCredentials, Handler } from '@coppice/runtime/server'
import type { ServerStats } from '../metrics/stats.ts'
import { labelledMetricsOf } from '../metrics/server-metrics.ts'

const MEMORY = 'process_resident_memory_bytes'

export function metricsRoute(
  stats: (who: CallerCredentials) => ServerStats,
  additionalGroups: (who: CallerCredentials) => Promise<readonly ServerStats[]>,
  foreign?: () => Promise<Metric[]>,
): Handler<'/metrics'> {
  return async ({ request, response, url, who }) => {
    // Import the metrics library on demand, so that a server that is never scraped does not load it.
    const { CONTENT_TYPE, expositionOf } = await import('../metrics/exposition.ts')
    const others = url.searchParams.has('group') ? [] : await additionalGroups(who)
    // The alerts of other systems aggregate over servers, which a label with the server's name would prevent.
    const unlabelled = { metrics: (await foreign?.()) ?? [], labels: {} }
    const labelled = labelledMetricsOf(stats(who), others)
    const forEtcdctl = mayBeEtcdctl(request.headers) ? labelled[0]!.metrics.filter(({ name }) => name === MEMORY) : []
    const text = await expositionOf([{ metrics: forEtcdctl, labels: {} }, ...labelled, unlabelled])
    response.writeHead(200, { 'content-type': CONTENT_TYPE, 'cache-control': 'no-store' }).end(text)
  }
}

/**
 * `etcdctl check datascale` reads the first sample of MEMORY, and cannot parse labels. It sends Go's default headers,
 * whereas scrapers name themselves and the formats that they accept. They must not count the memory twice.
 */
function mayBeEtcdctl(headers: { 'user-agent'?: string | undefined; accept?: string | undefined }): boolean {
  return headers['user-agent']?.startsWith('Go-http-client/') === true && headers.accept === undefined
}
