// Puts the scoreboard's tables between the markers of the manual. `boards` has what was measured, by the name of its part.
import { loses, tableOf } from '../base/results.mjs'
import { PARTS } from './parts.mjs'

/** The manual describes one release, so its tables leave out the figures of the last one. */
function sectionOf(name, { command, setting, results }) {
  const rows = Object.entries(results).map(([row, figures]) => [
    row,
    Object.fromEntries(Object.entries(figures).filter(([system]) => system !== 'release')),
  ])
  return `\`${command}\`, with ${setting}:\n\n${tableOf(PARTS[name].title, Object.fromEntries(rows))}`
}

/** A part that was not measured keeps its table. */
export function withTables(page, boards) {
  return Object.entries(boards).reduce((text, [name, board]) => withSection(text, name, sectionOf(name, board)), page)
}

/** The README always shows the same rows, whoever wins them. */
export function withSummary(page, boards) {
  const shown = Object.entries(boards).flatMap(([name, { command, results }]) =>
    Object.entries(PARTS[name].summary ?? {}).map(([row, title]) => {
      if (results[row] === undefined) throw new Error(`the part ${name} has no row "${row}"`)
      const { coppice, etcd } = results[row]
      return [title.replace('SIZE', /--mib (\d+)/.exec(command)?.[1]), { coppice, etcd }]
    }),
  )
  const all = Object.values(boards)
    .flatMap(({ results }) => Object.values(results))
    .filter((figures) => 'etcd' in figures)
  const lost = all.filter((figures) => loses(figures, 'etcd'))
  const versions = new Set(Object.values(boards).map(({ setting }) => /etcd [\d.]+/.exec(setting)[0]))
  const intro = `Three members of Coppice beside three of ${[...versions].join(' and ')}, on one host with the clients:`
  const total = `etcd wins ${lost.length} of the ${all.length} rows of the [scoreboard](docs/reference/performance.md) by more than a fifth.`
  return withSection(page, 'summary', `${intro}\n\n${tableOf('less is better', Object.fromEntries(shown))}\n\n${total}`)
}

function withSection(page, name, text) {
  const opening = `<!-- scoreboard: ${name} -->`
  const start = page.indexOf(opening)
  const end = page.indexOf('<!-- /scoreboard -->', start)
  if (start < 0 || end < 0) throw new Error(`the page lacks ${opening}, or the marker that closes it`)
  return `${page.slice(0, start)}${opening}\n\n${text}\n\n${page.slice(end)}`
}
