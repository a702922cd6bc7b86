// Disables one protocol rule at a time in a copy of the built packages, and runs the scenario that depends on that
// rule.
//
//   node test/simulation/mutants.mjs [--only NAME]…
//
// Every scenario must first pass on the real code. The script prints what caught each mutant. The exit code is 1 if a
// mutant survives or no longer applies, or if a scenario fails on the real code.
import { spawn } from 'node:child_process'
import { cp, mkdir, mkdtemp, readdir, readFile, realpath, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { context } from 'esbuild'

const ROOT = fileURLToPath(new URL('../../', import.meta.url))
const PACKAGES = ['protocol', 'mergeable', 'runtime', 'configsvc', 'replica', 'clerk', 'vkv', 'server', 'sim']
const WORKERS = 2
/**
 * The number of random seeds to try when a scenario no longer catches its mutant, so that the report shows whether
 * seeds still do.
 */
const FALLBACK_SEEDS = 300

/**
 * Runs all mutants, or the named ones, two at a time. Calls `report` with each result and returns all results. The
 * first is that of the real code, unless `real` is false. `fallback` is the number of random seeds for a mutant that
 * its scenario misses; a seed that finds it counts as a catch.
 */
export async function runMutants({ only = [], report = () => undefined, fallback = FALLBACK_SEEDS, real = true } = {}) {
  const scratch = await realpath(await mkdtemp(join(tmpdir(), 'coppice-mutants-')))
  const bundler = await createBundler(scratch)
  try {
    // All mutants start from one copy, so that a concurrent build cannot affect them.
    await copyPackages(scratch)
    const base = await bundler.bundle(new Map())
    const all = await play(base, { list: true })
    const unknown = only.filter((name) => !all.some((m) => m.name === name))
    if (unknown.length > 0) throw new Error(`no such mutant: ${unknown.join(', ')}`)
    const mutants = all.filter((m) => only.length === 0 || only.includes(m.name))
    const waiting = real ? [undefined, ...mutants] : [...mutants]
    const results = []
    const worker = async () => {
      while (waiting.length > 0) {
        const mutant = waiting.shift()
        const result =
          mutant === undefined ? await checkReal(base, mutants) : await hunt(bundler, base, mutant, fallback)
        results.push(result)
        report(result)
      }
    }
    await Promise.all(Array.from({ length: WORKERS }, worker))
    return results
  } finally {
    await bundler.dispose()
    await rm(scratch, { recursive: true, force: true })
  }
}

/** Runs the same scenarios with the same seeds on the real code, where they must pass. */
async function checkReal(base, mutants) {
  const name = 'the real code'
  const tasks = new Map(mutants.map((m) => [m.scenario, m.seeds]))
  for (const { scenario, seeds } of mutants) tasks.set(scenario, Math.max(seeds, tasks.get(scenario)))
  for (const [scenario, seeds] of tasks) {
    const found = await play(base, { scenario, seeds })
    if (found !== null) return { name, rule: '', ok: false, by: describe(found), message: found.message }
  }
  return { name, rule: '', ok: true, by: `holds in ${tasks.size} scenarios`, message: '' }
}

async function hunt(bundler, base, mutant, fallback) {
  const { name, rule, scenario, seeds } = mutant
  const edited = new Map()
  for (const edit of mutant.edits) {
    const file = join(bundler.dir, 'node_modules/@coppice', edit.file)
    const parts = (edited.get(file) ?? (await readFile(file, 'utf8'))).split(edit.find)
    if (parts.length !== 2) {
      const by = `does not apply: ${JSON.stringify(edit.find)} occurs ${parts.length - 1} times in ${edit.file}`
      return { name, rule, ok: false, by, message: '' }
    }
    edited.set(file, parts.join(edit.replace))
  }
  const program = await bundler.bundle(edited)
  try {
    let found = await play(program, { scenario, seeds })
    if (found === null) {
      found = await play(program, { seeds: fallback })
      // A seed that also fails on the real code has not caught the mutant.
      if (found === null || (await play(base, { first: found.seed, seeds: found.seed })) !== null)
        return { name, rule, ok: false, by: `survives scenario ${scenario} and ${fallback} seeds`, message: '' }
    }
    return { name, rule, ok: found.invariant !== 'error', by: describe(found), message: found.message }
  } finally {
    await rm(program)
  }
}

/**
 * Bundles the child program with the packages in `dir`, because Node loads one file much faster than hundreds. All
 * bundles come from one esbuild context, which parses only the files that differ from the previous bundle.
 */
async function createBundler(dir) {
  let edited = new Map()
  let bundles = 0
  let previous = Promise.resolve()
  const setup = ({ onLoad }) =>
    onLoad({ filter: /@coppice/ }, ({ path }) => (edited.has(path) ? { contents: edited.get(path) } : undefined))
  const esbuild = await context({
    entryPoints: [join(dir, 'play.mjs')],
    write: false,
    bundle: true,
    format: 'esm',
    platform: 'node',
    external: ['ws'],
    logLevel: 'error',
    plugins: [{ name: 'edits', setup }],
  })
  const build = async (files) => {
    edited = files
    const outfile = join(dir, `play-${bundles++}.mjs`)
    await writeFile(outfile, (await esbuild.rebuild()).outputFiles[0].contents)
    return outfile
  }
  /** `files` maps paths to the text that replaces those files. Returns the path of the bundle. */
  const bundle = (files) => (previous = previous.then(() => build(files)))
  return { dir, bundle, dispose: () => esbuild.dispose() }
}

function describe({ scenario, seed, invariant }) {
  return scenario === undefined ? `seed ${seed} (${invariant})` : `scenario ${scenario}, seed ${seed} (${invariant})`
}

async function copyPackages(dir) {
  const scope = join(dir, 'node_modules/@coppice')
  await mkdir(scope, { recursive: true })
  const built = (source) => !source.endsWith('.map') && !source.endsWith('.d.ts') && !source.endsWith('.tsbuildinfo')
  for (const name of PACKAGES) {
    await mkdir(join(scope, name))
    await cp(join(ROOT, 'packages', name, 'dist'), join(scope, name, 'dist'), { recursive: true, filter: built })
    await cp(join(ROOT, 'packages', name, 'package.json'), join(scope, name, 'package.json'))
  }
  for (const name of await readdir(join(ROOT, 'node_modules'))) {
    if (name.startsWith('.') || name === '@coppice') continue
    await symlink(join(ROOT, 'node_modules', name), join(dir, 'node_modules', name))
  }
  await cp(new URL('.', import.meta.url), join(dir, 'simulation'), { recursive: true })
  await writeFile(join(dir, 'play.mjs'), PLAY)
}

/**
 * The child program. It runs a scenario or random seeds and prints the first violation or null, or it lists the
 * mutants.
 */
const PLAY = `
import { nodeBytes, nodeText } from '@coppice/runtime'
import { runSeed } from '@coppice/sim'
import { NAMED_SEQUENCES } from './simulation/majority/named.ts'
import { runSequence } from './simulation/majority/run-sequence.ts'
import { MUTANTS } from './simulation/mutants/index.ts'
import { MUTANT_SCENARIOS } from './simulation/scenarios/index.ts'
const { list, scenario: name, first = 1, seeds } = JSON.parse(process.argv[2])
if (list) {
  console.log(JSON.stringify(MUTANTS))
  process.exit(0)
}
const scenario = name === undefined ? undefined : MUTANT_SCENARIOS.find((s) => s.name === name)
const sequence = NAMED_SEQUENCES[name]
if (name !== undefined && (scenario ?? sequence) === undefined) throw new Error('no scenario named ' + name)
const options = { ports: { bytes: nodeBytes, text: nodeText }, quick: true, plan: scenario?.plan, scenario: scenario?.play }
for (let seed = first; seed <= seeds; seed++) {
  const { violation } = await (sequence ? runSequence(sequence, { ports: options.ports, seed }) : runSeed(seed, options))
  if (violation === undefined) continue
  const message = violation.message.split('\\n')[0].slice(0, 1_000)
  console.log(JSON.stringify({ scenario: name, seed, invariant: violation.invariant, message }))
  process.exit(0)
}
console.log('null')
`

function play(program, task) {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [program, JSON.stringify(task)])
    let out = ''
    let errors = ''
    child.stdout.on('data', (data) => (out += data))
    child.stderr.on('data', (data) => (errors += data))
    child.on('error', reject)
    child.on('close', (code) => {
      if (code === 0) return resolve(JSON.parse(out.trim().split('\n').at(-1)))
      if (task.list) return reject(new Error(errors))
      const message = errors.trim().split('\n').slice(-12).join(' | ')
      resolve({ scenario: task.scenario, seed: 0, invariant: 'error', message })
    })
  })
}

/** One line of the report: the mutant, its rule, what caught it, and the message. */
export function lineOf({ ok, name, rule, by, message }) {
  return `${ok ? 'ok  ' : 'FAIL'}  ${name.padEnd(33)} ${rule.padEnd(16)} ${by.padEnd(62)} ${message}`.trimEnd()
}

export function verdictOf(results) {
  const failed = results.filter((r) => !r.ok).map((r) => r.name)
  return failed.length === 0 ? `all ${results.length - 1} mutants caught` : `not as it should be: ${failed.join(', ')}`
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const { values } = parseArgs({ options: { only: { type: 'string', multiple: true, default: [] } } })
  const results = await runMutants({ only: values.only, report: (result) => console.log(lineOf(result)) })
  console.log(verdictOf(results))
  process.exitCode = results.every((r) => r.ok) ? 0 : 1
}
