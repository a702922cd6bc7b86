// Installs, builds and runs one tier of checks and tests (tiers.mjs). The last line has the totals, in which a failed
// check counts as one failed test.
//
//   node test/runner/main.mjs TIER            all stages of quick, ci or nightly
//   node test/runner/main.mjs TIER STAGE…     only these stages
//   node test/runner/main.mjs TIER --list     prints the names of the stages as JSON
import { mkdirSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { root } from '../../scripts/setup.mjs'
import { prepareRun } from './prepare-run.mjs'
import { TestReport } from './report.mjs'
import { runStages } from './stages.mjs'
import { TIERS } from './tiers.mjs'

function refuse(message) {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}

const [name, ...wanted] = process.argv.slice(2)
if (!Object.hasOwn(TIERS, name)) refuse(`the first argument must be a tier: ${Object.keys(TIERS).join(', ')}`)
const tier = TIERS[name]
const known = tier.stages.map((stage) => stage.name)
if (wanted.join() === '--list') {
  process.stdout.write(`${JSON.stringify(known)}\n`)
  process.exit(0)
}
const unknown = wanted.find((each) => !known.includes(each))
if (unknown !== undefined) refuse(`the ${name} tier has no stage "${unknown}"; its stages are ${known.join(', ')}`)

// Without a handler, a signal would skip the exit handlers that stop vitest and remove the run's directory.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.once(signal, () => process.exit(128 + constants.signals[signal]))

const stages = tier.stages.filter((stage) => wanted.length === 0 || wanted.includes(stage.name))
const report = new TestReport({ skipsFail: !tier.allowsSkips || process.env.CI === 'true' })
try {
  await prepareRun()
  await runStages({ ...tier, stages }, report)
  mkdirSync(join(root, 'test-results'), { recursive: true })
  writeFileSync(join(root, 'test-results', `${[name, ...wanted].join('-')}.tsv`), report.table())
} catch (error) {
  report.fail(error.message)
}
process.stdout.write(report.summary())
process.exitCode = report.failed === 0 ? 0 : 1
