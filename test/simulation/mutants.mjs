// Disables one protocol rule at a time in a child process, and runs the scenario that depends on that rule.
//
//   node test/simulation/mutants.mjs [--only NAME]…
//
// Every scenario must first pass on the real code. The script prints what caught each mutant. The exit code is 1 if a
// mutant survives or no longer applies, or if a scenario fails on the real code.
import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { MUTANTS } from './mutants/index.ts'
import { patchedSources } from './mutants/patch.ts'

const CHILD = fileURLToPath(new URL('mutant-process.ts', import.meta.url))
const WORKERS = 2
/**
 * The number of random seeds to try when a scenario no longer catches its mutant, so that the report shows whether
 * seeds still do.
 */
const FALLBACK_SEEDS = 300
/** A patch that uses a name which the sources no longer have crashes its run, and that proves nothing about the rule. */
const OUTDATED_PATCH = /ReferenceError|is not a function/

/** @typedef {{ name: string, rule: string, ok: boolean, by: string, message: string }} Result */

/**
 * Runs all mutants, or the named ones, two at a time. Calls `report` with each result and returns all results. The
 * first is that of the real code, unless `real` is false. `fallback` is the number of random seeds for a mutant that
 * its scenario misses; a seed that finds it counts as a catch.
 * @param {{ only?: string[], report?: (result: Result) => void, fallback?: number, real?: boolean }} [options]
 * @returns {Promise<Result[]>}
 */
export async function runMutants({ only = [], report = () => undefined, fallback = FALLBACK_SEEDS, real = true } = {}) {
  const unknown = only.filter((name) => !MUTANTS.some((m) => m.name === name))
  if (unknown.length > 0) throw new Error(`no such mutant: ${unknown.join(', ')}`)
  const mutants = MUTANTS.filter((m) => only.length === 0 || only.includes(m.name))
  const waiting = real ? [undefined, ...mutants] : [...mutants]
  const results = []
  const worker = async () => {
    while (waiting.length > 0) {
      const mutant = waiting.shift()
      const result = mutant === undefined ? await checkReal(mutants) : await hunt(mutant, fallback)
      results.push(result)
      report(result)
    }
  }
  await Promise.all(Array.from({ length: WORKERS }, worker))
  return results
}

/** Runs the same scenarios with the same seeds on the real code, where they must pass. */
async function checkReal(mutants) {
  const name = 'the real code'
  const tasks = new Map(mutants.map((m) => [m.scenario, m.seeds]))
  for (const { scenario, seeds } of mutants) tasks.set(scenario, Math.max(seeds, tasks.get(scenario)))
  for (const [scenario, seeds] of tasks) {
    const found = await play({ scenario, seeds })
    if (found !== null) return { name, rule: '', ok: false, by: describe(found), message: found.message }
  }
  return { name, rule: '', ok: true, by: `holds in ${tasks.size} scenarios`, message: '' }
}

async function hunt({ name, rule, edits, scenario, seeds }, fallback) {
  try {
    patchedSources(edits)
  } catch (error) {
    return { name, rule, ok: false, by: `does not apply: ${error.message}`, message: '' }
  }
  let found = await play({ edits, scenario, seeds })
  if (found === null) {
    found = await play({ edits, seeds: fallback })
    // A seed that also fails on the real code has not caught the mutant.
    if (found === null || (await play({ first: found.seed, seeds: found.seed })) !== null)
      return { name, rule, ok: false, by: `survives scenario ${scenario} and ${fallback} seeds`, message: '' }
  }
  const ok = found.invariant !== 'error' && !OUTDATED_PATCH.test(found.message)
  return { name, rule, ok, by: describe(found), message: found.message }
}

function describe({ scenario, seed, invariant }) {
  return scenario === undefined ? `seed ${seed} (${invariant})` : `scenario ${scenario}, seed ${seed} (${invariant})`
}

/** Runs a task of mutant-process.ts, and returns its first violation or null. */
function play(task) {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [CHILD, JSON.stringify(task)])
    let out = ''
    let errors = ''
    child.stdout.on('data', (data) => (out += data))
    child.stderr.on('data', (data) => (errors += data))
    child.on('error', reject)
    child.on('close', (code) => {
      if (code === 0) return resolve(JSON.parse(out.trim().split('\n').at(-1)))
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

if (import.meta.main) {
  const { values } = parseArgs({ options: { only: { type: 'string', multiple: true, default: [] } } })
  const results = await runMutants({ only: values.only, report: (result) => console.log(lineOf(result)) })
  console.log(verdictOf(results))
  process.exitCode = results.every((r) => r.ok) ? 0 : 1
}
