// Puts the scoreboard's tables between the markers of the manual. `boards` has what was measured, by the name of its part.
import { loses, ratioOf, tableOf } from '../base/results.mjs'
import { PARTS } from './parts.mjs'

const README_ROWS = 5
const README_LOSSES = 2

export function sectionOf(name, { command, setting, results }) {
  return `\`${command}\`, with ${setting}:\n\n${tableOf(PARTS[name].title, results)}`
}

/** A part that was not measured keeps its table. */
export function withTables(page, boards) {
  return Object.entries(boards).reduce((text, [name, board]) => withSection(text, name, sectionOf(name, board)), page)
}

/** Shows the headline of each part, of which the last ones yield to the rows that etcd wins most clearly. */
export function withSummary(page, boards) {
  const rows = Object.entries(boards).flatMap(([name, { results }]) =>
    Object.entries(results).map(([row, { coppice, etcd }]) => ({
      text: PARTS[name].describe(row),
      isHeadline: PARTS[name].headline.test(row),
      figures: { coppice, etcd },
    })),
  )
  const lost = rows.filter(({ figures }) => loses(figures, 'etcd'))
  const worst = lost.toSorted((a, b) => ratioOf(b.figures, 'etcd') - ratioOf(a.figures, 'etcd')).slice(0, README_LOSSES)
  const others = rows.filter((row) => !worst.includes(row)).toSorted((a, b) => b.isHeadline - a.isHeadline)
  const shown = [...others.slice(0, README_ROWS - worst.length), ...worst]
  const table = tableOf('less is better', Object.fromEntries(shown.map(({ text, figures }) => [text, figures])))
  const total = `etcd wins ${lost.length} of the ${rows.length} rows of the [scoreboard](docs/performance.md).`
  return withSection(page, 'summary', `${table}\n\n${total}`)
}

function withSection(page, name, text) {
  const opening = `<!-- scoreboard: ${name} -->`
  const start = page.indexOf(opening)
  const end = page.indexOf('<!-- /scoreboard -->', start)
  if (start < 0 || end < 0) throw new Error(`the page lacks ${opening}, or the marker that closes it`)
  return `${page.slice(0, start)}${opening}\n\n${text}\n\n${page.slice(end)}`
}
