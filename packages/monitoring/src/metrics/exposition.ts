// Formats metrics for Prometheus. The values are counted elsewhere; prom-client only serialises them.
import { DURATION_BOUNDS_MS, type CountedDurations } from '@coppice/protocol'
import type { Labels, Metric } from '@coppice/protocol/internal/helpers'
import { Registry, type Metric as RegistryMetric } from 'prom-client'
import type { LabelledMetrics } from './metric.ts'

export const CONTENT_TYPE: string = Registry.PROMETHEUS_CONTENT_TYPE

interface Sample {
  readonly metricName?: string
  readonly labels: Readonly<Record<string, string | number>>
  readonly value: number
}

/**
 * Serialises metrics in the Prometheus text format. That format requires all samples of a metric to be adjacent, so
 * samples from different parts are merged by metric name.
 */
export function expositionOf(parts: readonly LabelledMetrics[]): Promise<string> {
  const families = new Map<string, Pick<Metric, 'name' | 'help' | 'type'> & { readonly values: Sample[] }>()
  for (const { metrics, labels } of parts) {
    for (const metric of metrics) {
      const { name, help, type } = metric
      const family = families.getOrInsert(name, { name, help, type, values: [] })
      const samples = metric.type === 'histogram' ? bucketsOf(name, metric.durations) : plain(metric.values)
      const common = metric.type === 'histogram' ? { ...metric.labels, ...labels } : labels
      for (const sample of samples) family.values.push({ ...sample, labels: { ...sample.labels, ...common } })
    }
  }
  const registry = new Registry()
  for (const family of families.values()) {
    if (family.values.length === 0) continue
    // A plain object is enough, because a prom-client registry uses only a metric's `name` and `get`.
    const get = (): Promise<object> => Promise.resolve({ ...family, aggregator: 'sum' })
    registry.registerMetric({ name: family.name, get } as unknown as RegistryMetric)
  }
  return registry.metrics()
}

function plain(values: readonly (readonly [Labels, number])[]): readonly Sample[] {
  return values.map(([labels, value]) => ({ labels, value }))
}

function bucketsOf(name: string, { buckets, sumMs, count }: CountedDurations): readonly Sample[] {
  let below = 0
  const cumulative = buckets.map((n, i): Sample => {
    below += n
    const bound = DURATION_BOUNDS_MS[i]
    const le = bound === undefined ? '+Inf' : bound / 1_000
    return { metricName: `${name}_bucket`, labels: { le }, value: below }
  })
  const sum = { metricName: `${name}_sum`, labels: {}, value: sumMs / 1_000 }
  return [...cumulative, sum, { metricName: `${name}_count`, labels: {}, value: count }]
}
