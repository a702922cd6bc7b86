// Defines the charts and their time ranges.
import { Chart } from './chart.ts'
import type { ClusterLook } from '../api/cluster-api.ts'
import { byId, make } from '../base/dom.ts'
import { linkTo, type Address } from '../base/links.ts'
import { growth, Past, rate, SPANS, type Line, type Recorded, type Span } from './past.ts'
import { get, poller } from '../base/requests.ts'
import { hexOf } from '../base/value-text.ts'

const past = new Past()
const box = byId('charts')
const ofPrimary =
  (value: Line): Line =>
  (now, before) =>
    now.isPrimary === 1 ? value(now, before) : undefined

const writes = ofPrimary((now, before) => rate(now, before, 'writes'))

const CHARTS: readonly { chart: Chart; lines: Record<string, Line> }[] = [
  {
    chart: new Chart('Requests', '/s'),
    lines: {
      writes,
      reads: (now, before) => rate(now, before, 'reads'),
    },
  },
  {
    chart: new Chart('Write latency', ' ms'),
    lines: {
      mean: ofPrimary((now, before) => {
        const count = growth(now, before, 'writes')
        const totalMs = growth(now, before, 'writesMs')
        return count && totalMs !== undefined ? totalMs / count : undefined
      }),
      'p99 (upper bound)': ofPrimary(({ slowWriteMs }) => (slowWriteMs > 0 ? slowWriteMs : undefined)),
    },
  },
  {
    chart: new Chart('Lag in log entries', ''),
    lines: { lag: ofPrimary(({ lag }) => lag) },
  },
]
box.append(...CHARTS.map(({ chart }) => chart.element))

const subjectOf = ({ ms }: Span): string => hexOf(`${ms / 60_000}min`)
const links = SPANS.map((span) => make('a', { href: linkTo('cluster', subjectOf(span)) }, span.name))
byId('spans').append(...links)
let wanted = SPANS[0]!
let loaded: Span | undefined

const load = poller(byId('past-problem'), 3_000, async (current) => {
  if (loaded === wanted) return
  const recorded = await current(get<Recorded>('page/past', { span: String(wanted.ms) }))
  past.load(wanted, recorded)
  loaded = Object.keys(recorded).length > 0 ? wanted : undefined
})

export function openCharts({ subject }: Address): void {
  wanted = SPANS.find((span) => subjectOf(span) === subject) ?? SPANS[0]!
  for (const [i, link] of links.entries()) link.ariaCurrent = SPANS[i] === wanted ? 'true' : null
  load()
}

/** Updates the charts, and returns the current writes per second, or undefined if that is not known yet. */
export function showCharts(look: ClusterLook): number | undefined {
  past.add(look)
  if (!byId('cluster-view').hidden)
    for (const { chart, lines } of CHARTS) chart.show(Object.keys(lines), past.table(Object.values(lines)), look.epochs)
  return past.now(writes)
}
