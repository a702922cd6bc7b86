// The child process of mutants.mjs. It patches the sources as Node loads them, runs a scenario or random seeds, and
// prints the first violation or null.
import { enableCompileCache, registerHooks } from 'node:module'
import { fileURLToPath } from 'node:url'
import { STORE_RUNS, type Edit } from './mutants/mutant.ts'
import { patchedSources } from './mutants/patch.ts'

interface Task {
  /** Default: none, which runs the real code. */
  readonly edits?: readonly Edit[]
  /** Default: the random faults of each seed. */
  readonly scenario?: string
  readonly first?: number
  /** The last seed. */
  readonly seeds: number
}

const { edits = [], scenario: name, first = 1, seeds } = JSON.parse(process.argv[2]!) as Task

// Node uses a cache entry only if its checksum is that of the source that the hook returns, so mutants can share a cache.
enableCompileCache(fileURLToPath(new URL('../../node_modules/.cache/mutants', import.meta.url)))
const patched = patchedSources(edits)
registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const source = patched.get(url)
    return source === undefined ? loaded : { ...loaded, source }
  },
})

// Static imports would be loaded before the hook exists.
const { nodeBytes, nodeText } = await import('@coppice/runtime')
const { runSeed } = await import('@coppice/sim')
const ports = { bytes: nodeBytes, text: nodeText }

/** Returns the function that runs one seed. Only the modules of that kind of run are loaded. */
async function loadRun() {
  if (name === undefined) return (seed: number) => runSeed(seed, { ports, quick: true })
  const storeRun = STORE_RUNS.find((each) => each === name)
  if (storeRun !== undefined) {
    const { runStore } = await import('./store-run.ts')
    return (seed: number) => runStore(storeRun, seed)
  }
  const sequence = (await import('./majority/named.ts')).NAMED_SEQUENCES[name]
  if (sequence !== undefined) {
    const { runSequence } = await import('./majority/run-sequence.ts')
    return (seed: number) => runSequence(sequence, { ports, seed })
  }
  const scenario = (await import('./scenarios/index.ts')).MUTANT_SCENARIOS.find((s) => s.name === name)
  if (scenario === undefined) throw new Error(`no scenario named ${name}`)
  return (seed: number) => runSeed(seed, { ports, quick: true, plan: scenario.plan, scenario: scenario.play })
}

async function firstViolation() {
  const run = await loadRun()
  for (let seed = first; seed <= seeds; seed++) {
    const { violation } = await run(seed)
    if (violation === undefined) continue
    const message = violation.message.split('\n')[0]!.slice(0, 1_000)
    return { scenario: name, seed, invariant: violation.invariant, message }
  }
  return null
}

console.log(JSON.stringify(await firstViolation()))
process.exit(0)
