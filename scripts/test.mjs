// Installs, builds and runs one tier of checks and tests (test-tiers.mjs). The last line has the totals, in which a
// failed check counts as one failed test.
//
//   npm run check        types, lint and the fast unit tests
//   npm test             all static checks, most unit tests, and a sample of every other kind of test
//   npm run test:full    the tests that `npm test` leaves out
//   npm test -- unit     all tests of the named projects: unit, fuzz, process, suites
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { runWhenIdle } from './run-when-idle.mjs'
import { root, setup } from './setup.mjs'
import { buildAdapters } from './pack-adapters.mjs'
import { adapterDirs } from './package/entries.mjs'
import { runSuites } from './suites.mjs'
import { mayRunWhenIdle, SAMPLE_ADAPTERS, testFiles } from './test-tiers.mjs'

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

let passed = 0
let failed = 0

try {
  await setup()
  await Promise.all(plan.checks.map(([what, ...command]) => check(what, command)))
  // Projects run one at a time, so that they do not compete for CPU. The exceptions are the long simulator runs,
  // which use the CPU that the process tests leave idle.
  const isDeferred = (file) => plan.projects.includes('process') && mayRunWhenIdle(file)
  const filesOf = (project, deferred) => testFiles(project, plan.tiers).filter((file) => isDeferred(file) === deferred)
  for (const project of plan.projects) {
    if (project === 'suites') await runAdapters()
    else {
      const deferred = project === 'process' && plan.projects.includes('fuzz') ? filesOf('fuzz', true) : []
      await Promise.all([runProject(project, filesOf(project, false)), runProject('fuzz', deferred, runWhenIdle)])
    }
  }
} catch (error) {
  failed++
  process.stdout.write(`${error.message}\n`)
}
process.stdout.write(`${passed} passed, ${failed} failed\n`)
process.exitCode = failed === 0 ? 0 : 1

async function check(what, command) {
  const began = Date.now()
  const { code, output } = await run(command, 'pipe')
  if (code !== 0) failed++
  process.stdout.write(`${what}: ${code === 0 ? 'ok' : 'FAILED'} (${seconds(began)})\n`)
  if (code !== 0) process.stdout.write(`${output.trim()}\n`)
}

async function runProject(project, files, start = (command) => run(command, 'inherit')) {
  if (files.length === 0) return
  const began = Date.now()
  const dir = mkdtempSync(join(tmpdir(), 'coppice-test-'))
  const report = join(dir, 'report.json')
  process.stdout.write(`tests: ${project}\n`)
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${report}`]
  const vitest = [
    bin('vitest', 'vitest.mjs'),
    'run',
    '--project',
    project,
    ...(plan.flags ?? []),
    ...reporters,
    ...files,
  ]
  const { code } = await start(vitest)
  const totals = totalsOf(report)
  rmSync(dir, { recursive: true, force: true })
  // A file that cannot be loaded, or an error outside of any test, fails the run without a failed
  // test.
  if (code !== 0 && totals.failed === 0) totals.failed = 1
  passed += totals.passed
  failed += totals.failed
  const skipped = totals.skipped === 0 ? '' : `, ${totals.skipped} skipped`
  process.stdout.write(
    `tests: ${project}: ${totals.passed} passed, ${totals.failed} failed${skipped} (${seconds(began)})\n`,
  )
}

/** The adapters, against the suites of the libraries that they are for. */
async function runAdapters() {
  const began = Date.now()
  process.stdout.write('tests: suites\n')
  await buildAdapters()
  const { suites, failed: failures } = await runSuites(plan.adapters)
  const successes = suites.reduce((sum, suite) => sum + suite.passed, 0)
  passed += successes
  failed += failures
  process.stdout.write(`tests: suites: ${successes} passed, ${failures} failed (${seconds(began)})\n`)
}

function totalsOf(report) {
  try {
    const { numPassedTests, numFailedTests, numPendingTests, numTodoTests } = JSON.parse(readFileSync(report, 'utf8'))
    return { passed: numPassedTests, failed: numFailedTests, skipped: numPendingTests + numTodoTests }
  } catch {
    return { passed: 0, failed: 1, skipped: 0 }
  }
}

function run(command, output) {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, command, { cwd: root, stdio: ['ignore', output, output] })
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
