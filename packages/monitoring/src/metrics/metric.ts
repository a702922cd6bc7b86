// Builds metrics: a name, a help text, and values by label.
import type { CountedDurations } from '@coppice/protocol'
import type { Labels, Metric } from '@coppice/protocol/internal/helpers'

/** Metrics, and the labels that all of their samples carry. */
export interface LabelledMetrics {
  readonly metrics: readonly Metric[]
  readonly labels: Labels
}

/**
 * The help text of the fsync metric. Config servers and replicas both export this metric, so they must use the same
 * text.
 */
export const FSYNC_HELP = 'Latency of durable disk writes.'

export function gauge(name: string, help: string, value: number | undefined, labels: Labels = {}): Metric {
  return { type: 'gauge', name, help, values: value === undefined ? [] : [[labels, value]] }
}

export function counter(name: string, help: string, value: number | undefined): Metric {
  return { type: 'counter', name, help, values: value === undefined ? [] : [[{}, value]] }
}

/** A metric with one sample for each value of `label`. */
export function each(
  type: 'gauge' | 'counter',
  name: string,
  help: string,
  label: string,
  numbers: Readonly<Record<string, number>>,
): Metric {
  return { type, name, help, values: Object.entries(numbers).map(([word, value]) => [{ [label]: word }, value]) }
}

export function histogram(name: string, help: string, durations: CountedDurations): Metric {
  return { type: 'histogram', name, help, durations }
}
