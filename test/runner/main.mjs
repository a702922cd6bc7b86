// Installs, builds and runs one tier of checks and tests (tiers.mjs). The last line has the totals, in which a
// failed check counts as one failed test. With CI=true, so does a skipped test.
//
//   npm run check        types, lint and the fast unit tests
//   npm test             all static checks, most unit tests, and a sample of every other kind of test
//   npm run test:full    the tests that `npm test` leaves out
//   npm test -- unit     all tests of the named projects: unit, fuzz, process, suites
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, delimiter, dirname, join } from 'node:path'
import { nodeOf } from '../kit/conda.mjs'
import { takeCpuTime, totalCpuSeconds } from './cpu-time.mjs'
import { runWhenIdle } from './run-when-idle.mjs'
import { root, setup } from '../../scripts/setup.mjs'
import { buildAdapters } from '../../scripts/pack-adapters.mjs'
import { adapterDirs } from '../../scripts/package/entries.mjs'
import { runSuites } from './suites.mjs'
import { TestReport } from './report.mjs'
import { deferredFiles, ON_NODE_24, SAMPLE_ADAPTERS, scheduleOf, testFiles } from './tiers.mjs'

const PROJECTS = ['unit', 'fuzz', 'process', 'suites']
const args = process.argv.slice(2)
const mode = ['check', 'full'].find((name) => args.includes(`--${name}`)) ?? 'test'
const named = args.filter((arg) => arg !== `--${mode}`)
const unknown = named.filter((name) => !PROJECTS.includes(name))
if (unknown.length > 0) {
  process.stderr.write(`no test project ${unknown.join(', ')}; there are ${PROJECTS.join(', ')}\n`)
  process.exit(2)
}

const bin = (...path) => join(root, 'node_modules', ...path)
const TSC = bin('typescript', 'bin', 'tsc')
const FAST_CHECKS = [
  ['types of pure code', TSC, '-p', 'tsconfig.pure.json'],
  ['lint', bin('oxlint', 'bin', 'oxlint'), '--deny-warnings'],
]
const CHECKS = [
  ...FAST_CHECKS,
  ['types of tests', TSC, '-p', 'tsconfig.test.json'],
  ['format', bin('prettier', 'bin', 'prettier.cjs'), '--check', '--log-level=warn', '.'],
  ['API reference', join(root, 'scripts', 'api-docs.mjs'), '--check'],
  ['unused code', bin('knip', 'bin', 'knip.js'), '--no-config-hints'],
]

const otherAdapters = [...adapterDirs().map((dir) => basename(dir)), 'harness'].filter(
  (name) => !SAMPLE_ADAPTERS.includes(name),
)
const PLANS = {
  check: { checks: FAST_CHECKS, projects: ['unit'], tiers: ['check'], flags: ['--no-isolate'] },
  test: { checks: CHECKS, projects: PROJECTS, tiers: ['check', 'test'], adapters: SAMPLE_ADAPTERS },
  full: { checks: [], projects: PROJECTS, tiers: ['full'], adapters: otherAdapters },
}
const plan = named.length > 0 ? { checks: [], projects: named, tiers: ['check', 'test', 'full'] } : PLANS[mode]

const deferred = plan === PLANS.full ? deferredFiles() : []
if (deferred.length > 0) process.stdout.write(`left to other commits: ${deferred.join(', ')}\n`)

const report = new TestReport({ skipsFail: process.env.CI === 'true' })

try {
  await setup()
  takeCpuTime()
  await Promise.all(plan.checks.map(([what, ...command]) => check(what, command)))
  // The adapters are built before any test runs, because the build rewrites files that tests read.
  if (plan.projects.includes('suites')) await buildAdapters()
  takeCpuTime()
  await runFiles('unit', 'shared')
  await runFiles('unit', 'paired')
  await runFiles('fuzz', 'paired')
  await Promise.all([runFiles('fuzz', 'whenIdle'), runClusters()])
} catch (error) {
  report.fail(error.message)
}
if (totalCpuSeconds() !== undefined) process.stdout.write(`CPU time: ${(totalCpuSeconds() / 60).toFixed(1)} minutes\n`)
process.stdout.write(report.summary())
process.exitCode = report.failed === 0 ? 0 : 1

/** Runs the tests that start servers. */
async function runClusters() {
  await runFiles('process', 'paired')
  await runFiles('process', 'alone')
  if (plan.projects.includes('process') && plan.tiers.includes('full')) await runOnNode24()
  if (!plan.projects.includes('suites')) return
  await stage('suites', async () => {
    const { files, failed } = await runSuites(plan.adapters)
    return { files, ok: failed === 0 }
  })
}

async function runOnNode24() {
  const node = await nodeOf(24)
  if (node === undefined) report.skip('the process tests on Node 24, which need micromamba')
  else if (node !== process.execPath) await runVitest('process (Node 24)', 'process', 'paired', ON_NODE_24, node)
}

async function check(what, command) {
  const began = Date.now()
  const { code, output } = await run(command, 'pipe')
  process.stdout.write(`${what}: ${code === 0 ? 'ok' : 'FAILED'} (${seconds(began)}${takeCpuTime()})\n`)
  if (code === 0) return
  process.stdout.write(`${output.trim()}\n`)
  report.fail(`the check "${what}"`, output)
}

async function runFiles(project, schedule) {
  if (!plan.projects.includes(project)) return
  const files = testFiles(project, plan.tiers).filter(
    (file) => scheduleOf(file) === schedule && !deferred.includes(file),
  )
  if (files.length === 0) return
  await runVitest(schedule === 'paired' ? project : `${project} (${schedule})`, project, schedule, files)
}

async function runVitest(name, project, schedule, files, node) {
  await stage(name, async () => {
    const dir = mkdtempSync(join(tmpdir(), 'coppice-test-'))
    const json = join(dir, 'report.json')
    const flags = { alone: ['--no-file-parallelism'], shared: ['--no-isolate'] }[schedule] ?? plan.flags ?? []
    const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${json}`]
    const vitest = [bin('vitest', 'vitest.mjs'), 'run', '--project', project, ...flags, ...reporters, ...files]
    const { code } = await (schedule === 'whenIdle' ? runWhenIdle(vitest) : run(vitest, 'inherit', node))
    const results = existsSync(json) ? JSON.parse(readFileSync(json, 'utf8')).testResults : []
    rmSync(dir, { recursive: true, force: true })
    return { files: results, ok: code === 0 && results.length > 0 }
  })
}

async function stage(name, runTests) {
  const began = Date.now()
  process.stdout.write(`tests: ${name}\n`)
  const totals = report.add(name, await runTests())
  process.stdout.write(`tests: ${name}: ${totals} (${seconds(began)}${takeCpuTime()})\n`)
}

function run(command, output, node = process.execPath) {
  const env = { ...process.env, PATH: [dirname(node), process.env.PATH].join(delimiter) }
  return new Promise((resolve, reject) => {
    const child = spawn(node, command, { cwd: root, env, stdio: ['ignore', output, output] })
    let text = ''
    child.stdout?.on('data', (data) => (text += data))
    child.stderr?.on('data', (data) => (text += data))
    child.once('error', reject)
    child.once('close', (code) => resolve({ code, output: text }))
  })
}

function seconds(began) {
  return `${((Date.now() - began) / 1000).toFixed(1)} s`
}
