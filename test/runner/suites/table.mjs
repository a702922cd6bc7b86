// Formats the results of the adapters' suites for the terminal and for docs/internals/testing.md.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../../scripts/setup.mjs'

const BEGIN = '<!-- Written by npm run suites -- --write -->\n'
const END = '<!-- end of the table -->'

/** The folders of adapters/ whose tests cover all adapters. */
export const SHARED_FOLDERS = ['harness', 'released']

/** The suites that a library publishes for authors of adapters. */
const OF_LIBRARIES = ['@keyv/test-suite', '@langchain/langgraph-checkpoint-validation', '@verrou/core/test_suite']
const authorOf = (suite) => (OF_LIBRARIES.includes(suite) ? 'the library' : 'Coppice')

/** Returns one line per suite. */
export function textTable(suites) {
  const rows = suites.map(({ adapter, suite, tests, passed, underKills = '' }) => [
    adapter,
    suite,
    tests,
    passed,
    underKills,
  ])
  const all = [['adapter', 'suite', 'tests', 'passed', 'under kills'], ...rows].map((row) => row.map(String))
  const widths = all[0].map((_, column) => Math.max(...all.map((row) => row[column].length)))
  return all
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widths[column]))
        .join('  ')
        .trimEnd(),
    )
    .join('\n')
}

/** Puts the table between its markers in docs/internals/testing.md. */
export async function writeTable(suites) {
  // Imported late, because `npm test` loads this file before anything is installed.
  const { format, resolveConfig } = await import('prettier')
  const file = join(root, 'docs', 'internals', 'testing.md')
  const text = readFileSync(file, 'utf8')
  const from = text.indexOf(BEGIN)
  const to = text.indexOf(END)
  if (from < 0 || to < from)
    throw new Error(`docs/internals/testing.md lacks the markers of the table: ${BEGIN.trim()} … ${END}`)
  const columns = suites.some(({ underKills }) => underKills !== undefined) ? 6 : 5
  const rows = suites.map(({ adapter, suite, tests, passed, underKills }) => {
    const name = SHARED_FOLDERS.includes(adapter) ? 'all' : `[${adapter}](../guide/adapters/${adapter}.md)`
    return [name, suite, authorOf(suite), tests, passed, underKills ?? '']
  })
  const head = ['adapter', 'suite', 'written by', 'tests', 'passed', 'passed under kills']
  const lines = [head, head.map(() => '---'), ...rows].map((row) => `| ${row.slice(0, columns).join(' | ')} |`)
  const next = `${text.slice(0, from)}${BEGIN}\n${lines.join('\n')}\n\n${text.slice(to)}`
  writeFileSync(file, await format(next, { ...(await resolveConfig(file)), filepath: file }))
}
