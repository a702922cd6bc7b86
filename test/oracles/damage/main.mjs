// Runs combinations of the damage oracle on the built packages. Each argument selects those that have all its words.
import { parseArgs } from 'node:util'
import { combinations, DamageOracle } from './oracle.mjs'

const USAGE = 'usage: node test/oracles/damage/main.mjs [--seed N] [--steps] [--list] "FILE HOW RESTART OPERATION"…'
const options = { seed: { type: 'string', default: '1' }, steps: { type: 'boolean' }, list: { type: 'boolean' } }
const { values: flags, positionals } = parseArgs({ options, allowPositionals: true })
const selections = positionals.map((words) => combinations(...words.split(' ')))
if (selections.some((names) => names.length === 0) || !/^\d+$/.test(flags.seed)) throw new Error(USAGE)
const names = positionals.length === 0 ? combinations() : selections.flat()
const print = (line) => process.stdout.write(`${line}\n`)

if (flags.list) names.forEach(print)
else {
  const oracle = new DamageOracle(Number(flags.seed))
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void oracle.close().then(() => process.exit(1)))
  for (const name of names) {
    const begun = performance.now()
    try {
      await oracle.run(
        name,
        flags.steps ? (step) => print(`  ${Math.round(performance.now() - begun)} ms: ${step}`) : undefined,
      )
      print(`ok     ${name} (${Math.round(performance.now() - begun)} ms)`)
    } catch (error) {
      print(`FAILED ${name}: ${error.message}`)
      process.exitCode = 1
    }
  }
  await oracle.close()
  // A step that has timed out may still be polling.
  process.exit()
}
