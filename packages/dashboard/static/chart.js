// A time series chart, with a vertical line at the start of each epoch.
import UPlot from './uplot.js'
import { make, say } from './dom.js'
import { figure, moment } from './text.js'

const HEIGHT = 170
/** Series differ by dash pattern as well as by colour. */
const DASHES = [[], [8, 4], [2, 3], [12, 4, 2, 4], [5, 2], [1, 5]]

const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim()

export class Chart {
  element
  #now = make('span', { class: 'now' })
  #frame = make('div')
  #plot
  #names = ''
  #unit
  #epochs = []

  constructor(title, unit) {
    this.#unit = unit
    this.element = make('figure', {}, make('figcaption', {}, make('strong', {}, title), this.#now), this.#frame)
    new ResizeObserver(() => this.#plot?.setSize(this.#size)).observe(this.#frame)
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => (this.#names = ''))
  }

  /** `names` labels the series, in the order in which they follow the times in `data`. */
  show(names, data, epochs) {
    this.#epochs = epochs
    const key = names.join('\n')
    if (this.#plot === undefined || key !== this.#names) {
      this.#names = key
      this.#plot?.destroy()
      this.#plot = new UPlot(this.#options(names), data, this.#frame)
      this.#frame.querySelector('.u-wrap').setAttribute('aria-hidden', 'true')
    } else this.#plot.setData(data)
    // Without a cursor, the legend shows the newest values. A page that was just opened has none yet.
    const isPointedAt = this.#plot.cursor.left >= 0
    if (!isPointedAt && data[0].length > 0) this.#plot.setLegend({ idx: data[0].length - 1 })
    say(this.#now, this.#summary(data))
  }

  /** A text summary of the chart, for screen readers. */
  #summary([, ...lines]) {
    const highest = (values) => values.reduce((x, y) => Math.max(x, y ?? -Infinity), -Infinity)
    const most = highest(lines.map(highest))
    if (most === -Infinity) return 'no data yet'
    const now = highest(lines.map((line) => line.at(-1)))
    return `${now === -Infinity ? '' : `now ${figure(now)}${this.#unit}, `}max ${figure(most)}${this.#unit}`
  }

  get #size() {
    return { width: Math.max(200, this.#frame.clientWidth), height: HEIGHT }
  }

  #options(names) {
    const axis = { stroke: colour('quiet'), grid: { stroke: colour('line'), width: 1 }, ticks: { show: false } }
    return {
      ...this.#size,
      series: [
        { label: 'at', value: (_, seconds) => (seconds === null ? '–' : moment(seconds * 1_000, Date.now())) },
        ...names.map((label, i) => ({
          label,
          stroke: colour(`series-${(i % 6) + 1}`),
          width: 2,
          dash: DASHES[i % 6],
          points: { show: false },
          spanGaps: false,
          value: (_, value) => (value === null ? '–' : figure(value) + this.#unit),
        })),
      ],
      axes: [
        {
          ...axis,
          size: 28,
          values: (_, times) => times.map((seconds) => moment(seconds * 1_000, times.at(-1) * 1_000)),
        },
        { ...axis, size: 60, values: (_, values) => values.map(figure) },
      ],
      scales: { y: { range: (_, least, most) => [Math.min(0, least ?? 0), Math.max(1, (most ?? 0) * 1.1)] } },
      legend: { show: names.length > 1 },
      cursor: { drag: { x: false, y: false } },
      hooks: { draw: [(plot) => this.#drawEpochs(plot)] },
    }
  }

  #drawEpochs({ ctx, bbox, scales, valToPos }) {
    ctx.save()
    ctx.strokeStyle = ctx.fillStyle = colour('quiet')
    ctx.setLineDash([4, 4])
    ctx.lineWidth = devicePixelRatio
    ctx.textAlign = 'left'
    ctx.font = `${11 * devicePixelRatio}px system-ui`
    const pixels = devicePixelRatio
    let taken = Infinity
    for (const { epoch, atMs } of this.#epochs) {
      if (atMs === null || atMs / 1_000 < scales.x.min || atMs / 1_000 > scales.x.max) continue
      const x = Math.round(valToPos(atMs / 1_000, 'x', true))
      ctx.beginPath()
      ctx.moveTo(x, bbox.top)
      ctx.lineTo(x, bbox.top + bbox.height)
      ctx.stroke()
      const label = `epoch ${epoch}`
      const width = ctx.measureText(label).width + 8 * pixels
      // The newest epoch is always labelled; older labels that would overlap it are left out.
      const left = taken === Infinity && x + width > bbox.left + bbox.width ? x - width : x
      if (left + width > taken) continue
      ctx.fillText(label, left + 4 * pixels, bbox.top + 11 * pixels)
      taken = left
    }
    ctx.restore()
  }
}
