// Defines the charts and their time ranges.
import { Chart } from './chart.js'
import { make } from './dom.js'
import { growth, Past, rate } from './past.js'

const past = new Past()
const box = document.querySelector('#charts')
const ofPrimary = (value) => (now, before) => (now.isPrimary === 1 ? value(now, before) : undefined)

const writes = ofPrimary((now, before) => rate(now, before, 'writes'))

const CHARTS = [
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
        return count > 0 ? growth(now, before, 'writesMs') / count : undefined
      }),
      'p99 (upper bound)': ofPrimary(({ slowWriteMs }) => (slowWriteMs > 0 ? slowWriteMs : undefined)),
    },
  },
  {
    chart: new Chart('Maximum replication lag', ' entries'),
    lines: { lag: ofPrimary(({ lag }) => lag) },
  },
]
box.append(...CHARTS.map(({ chart }) => chart.element))

export function offerSpans(query) {
  const choose = (span) => {
    history.replaceState(null, '', `#${span.ms / 60_000}min`)
    past.load(span, query).catch(() => undefined)
  }
  const asked = Past.spans.find(({ ms }) => location.hash === `#${ms / 60_000}min`) ?? Past.spans[0]
  for (const span of Past.spans) {
    const radio = make('input', { type: 'radio', name: 'span', change: () => choose(span) })
    radio.checked = span === asked
    document.querySelector('#spans').append(make('label', {}, radio, ` ${span.name}`))
  }
  past.load(asked, query).catch(() => undefined)
}

/** Updates the charts, and returns the current writes per second, or undefined if that is not known yet. */
export function showCharts(look) {
  past.add(look)
  for (const { chart, lines } of CHARTS) chart.show(Object.keys(lines), past.table(Object.values(lines)), look.epochs)
  return past.now(writes)
}
