// Runs the adapters' tests: the libraries' published suites, differential tests and our own.
//
//   npm run suites                        every suite on a cluster inside the test runner
//   npm run suites -- keyv unstorage      only of these adapters
//   npm run suites -- --chaos             and once more on real processes, whose primary is killed every five seconds
//   npm run suites -- --newest            with the newest releases that the peer ranges allow, as the nightly tier does
//   npm run suites -- --write             and writes the table in docs/internals/testing.md; may be combined with --chaos
//
// What they need is installed below adapters/, with a lock file of its own: `npm ci` stays as it is.
import { basename, join, relative, sep } from 'node:path'
import { build } from '../../scripts/build.mjs'
import { setUpAdapters } from '../../scripts/setup-adapters.mjs'
import { adapterDirs } from '../../scripts/package/entries.mjs'
import { root } from '../../scripts/setup.mjs'
import { ClusterUnderKills } from './suites/cluster-under-kills.mjs'
import { SHARED_FOLDERS, textTable, writeTable } from './suites/table.mjs'
import { runVitest } from './vitest.mjs'

const ADAPTERS = join(root, 'adapters')

/**
 * Runs the suites once. Returns the totals of each suite, `{ adapter, suite, tests, passed }`, the number of failures,
 * and the `files` of vitest's report. `env` is added to the test runner's environment.
 */
export async function runSuites(names = [], env = {}) {
  const folders = names.map((name) => `${name}/`)
  const { files, ok } = await runVitest(ADAPTERS, folders, { env })
  const suites = suitesOf(files)
  const failed = suites.reduce((sum, { tests, passed }) => sum + tests - passed, 0)
  return { suites, files, failed: !ok && failed === 0 ? 1 : failed }
}

// A suite is an outermost `describe`, named after the package that it comes from.
function suitesOf(testResults) {
  const suites = new Map()
  for (const { name: file, assertionResults } of testResults) {
    const [adapter] = relative(ADAPTERS, file).split(sep)
    for (const { ancestorTitles, status } of assertionResults) {
      if (status === 'skipped' || status === 'pending' || status === 'todo') continue
      const suite = ancestorTitles[0] ?? '-'
      const key = `${adapter} ${suite}`
      const totals = suites.get(key) ?? { adapter, suite, tests: 0, passed: 0 }
      suites.set(key, totals)
      totals.tests++
      if (status === 'passed') totals.passed++
    }
  }
  return [...suites.values()].sort((a, b) => a.adapter.localeCompare(b.adapter) || b.tests - a.tests)
}

async function main() {
  const flags = process.argv.slice(2).filter((arg) => arg.startsWith('-'))
  const names = process.argv.slice(2).filter((arg) => !arg.startsWith('-'))
  const wrong = flags.find((flag) => !['--chaos', '--newest', '--write'].includes(flag))
  if (wrong !== undefined) throw new Error(`no option ${wrong}; there are --chaos, --newest and --write`)
  const known = [...adapterDirs().map((dir) => basename(dir)), ...SHARED_FOLDERS]
  const unknown = names.find((name) => !known.includes(name))
  if (unknown !== undefined) throw new Error(`no suites of ${unknown}; there are ${known.join(', ')}`)
  const write = flags.includes('--write')
  if (write && names.length > 0) throw new Error('--write replaces the whole table, so it takes no adapter names')
  await build()
  await setUpAdapters({ newest: flags.includes('--newest') })

  const chaos = flags.includes('--chaos')
  // The tests that cover all adapters do not run under kills.
  const wanted = names.length === 0 && chaos ? known.filter((name) => !SHARED_FOLDERS.includes(name)) : names
  const { suites, failed } = await runSuites(wanted)
  process.exitCode = failed === 0 ? 0 : 1
  if (chaos) {
    const cluster = new ClusterUnderKills()
    try {
      const killed = await runSuites(wanted, { COPPICE_URL: await cluster.start() })
      if (killed.failed > 0) process.exitCode = 1
      for (const suite of suites) {
        const same = killed.suites.find((other) => other.adapter === suite.adapter && other.suite === suite.suite)
        suite.underKills = same?.passed ?? 0
      }
    } finally {
      await cluster.end()
    }
    process.stdout.write(`primaries killed: ${cluster.kills}\n`)
  }
  process.stdout.write(`\n${textTable(suites)}\n`)
  if (write) await writeTable(suites)
}

if (import.meta.main) {
  main().catch((error) => {
    process.stderr.write(`${error.message}\n`)
    process.exitCode = 2
  })
}
