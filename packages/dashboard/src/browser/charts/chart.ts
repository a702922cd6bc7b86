// A time series chart, with a vertical line at the start of each epoch.
import UPlot from '../uplot.js'
import type { SeenEpoch } from '../api/cluster-api.ts'
import { make, say } from '../base/dom.ts'
import { isolatedPoints, type Series } from './past.ts'
import { figure, moment, timeOfDay } from '../base/text.ts'

const HEIGHT = 150
/** The least distance between two time labels, in pixels. The widest label, 00:00:00, takes about 55. */
const LABEL_SPACE = 80
/** The distances between time labels from which a chart chooses, in seconds. */
const LABEL_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200, 86_400]
/** Series differ by dash pattern as well as by colour. */
const DASHES = [[], [8, 4], [2, 3], [12, 4, 2, 4], [5, 2], [1, 5]]

const colour = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim()

export class Chart {
  readonly element: HTMLElement
  readonly #now = make('span', { class: 'now' })
  readonly #frame = make('div')
  #plot: UPlot | undefined
  #names = ''
  readonly #unit: string
  #epochs: readonly SeenEpoch[] = []

  constructor(title: string, unit: string) {
    this.#unit = unit
    this.element = make('figure', {}, make('figcaption', {}, make('strong', {}, title), this.#now), this.#frame)
    new ResizeObserver(() => this.#plot?.setSize(this.#size)).observe(this.#frame)
    matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => (this.#names = ''))
  }

  /** `names` labels the series, in the order in which they follow the times in `data`. */
  show(names: readonly string[], data: Series, epochs: readonly SeenEpoch[]): void {
    this.#epochs = epochs
    const key = names.join('\n')
    if (this.#plot === undefined || key !== this.#names) {
      this.#names = key
      this.#plot?.destroy()
      this.#plot = new UPlot(this.#options(names), data, this.#frame)
      this.#frame.querySelector('.u-wrap')!.setAttribute('aria-hidden', 'true')
    } else this.#plot.setData(data)
    // Without a cursor, the legend shows the newest values. A page that was just opened has none yet.
    const isPointedAt = (this.#plot.cursor.left ?? -1) >= 0
    if (!isPointedAt && data[0].length > 0) this.#plot.setLegend({ idx: data[0].length - 1 })
    say(this.#now, this.#summary(data))
  }

  /** A text summary of the chart, for screen readers. */
  #summary([, ...lines]: Series): string {
    const highest = (values: readonly (number | null | undefined)[]): number =>
      values.reduce<number>((x, y) => Math.max(x, y ?? -Infinity), -Infinity)
    const most = highest(lines.map(highest))
    if (most === -Infinity) return 'no data yet'
    const now = highest(lines.map((line) => line.at(-1)))
    return `${now === -Infinity ? '' : `now ${figure(now)}${this.#unit}, `}max ${figure(most)}${this.#unit}`
  }

  get #size(): { width: number; height: number } {
    return { width: Math.max(200, this.#frame.clientWidth), height: HEIGHT }
  }

  #options(names: readonly string[]): UPlot.Options {
    const axis = { stroke: colour('quiet'), grid: { stroke: colour('line'), width: 1 }, ticks: { show: false } }
    return {
      ...this.#size,
      series: [
        { label: 'at', value: (_, seconds) => (seconds === null ? '–' : moment(seconds * 1_000, Date.now())) },
        ...names.map((label, i): UPlot.Series => ({
          label,
          stroke: colour(`series-${(i % 6) + 1}`),
          width: 2,
          dash: DASHES[i % 6]!,
          points: {
            show: false,
            filter: ({ data }, series) => isolatedPoints(data[series] as Series[1]),
            size: 5,
            fill: colour(`series-${(i % 6) + 1}`),
          },
          spanGaps: false,
          value: (_, value) => (value === null ? '–' : figure(value) + this.#unit),
        })),
      ],
      axes: [
        {
          ...axis,
          size: 28,
          space: LABEL_SPACE,
          incrs: LABEL_STEPS,
          values: (_, times, _axis, _space, step) => times.map((seconds) => timeOfDay(seconds * 1_000, step < 60)),
        },
        { ...axis, size: 50, values: (_, values) => values.map(figure) },
      ],
      scales: { y: { range: (_, least, most) => [Math.min(0, least ?? 0), Math.max(2, (most ?? 0) * 1.25)] } },
      // Leaves room for half of the last time label.
      padding: [10, 30, 0, 0],
      legend: { show: names.length > 1 },
      cursor: { drag: { x: false, y: false } },
      hooks: { draw: [(plot) => this.#drawEpochs(plot)] },
    }
  }

  #drawEpochs({ ctx, bbox, scales, valToPos }: UPlot): void {
    const { min = 0, max = 0 } = scales['x']!
    ctx.save()
    ctx.strokeStyle = ctx.fillStyle = colour('quiet')
    ctx.setLineDash([4, 4])
    ctx.lineWidth = devicePixelRatio
    ctx.textAlign = 'left'
    ctx.font = `${11 * devicePixelRatio}px system-ui`
    const pixels = devicePixelRatio
    let taken = Infinity
    for (const { epoch, atMs } of this.#epochs) {
      if (atMs === null || atMs / 1_000 < min || atMs / 1_000 > max) continue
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
