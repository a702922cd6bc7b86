// Installs, builds and runs one tier of checks and tests (tiers.mjs). The last line has the totals, in which a failed
// check counts as one failed test.
import { mkdirSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { build } from '../../scripts/build.mjs'
import { root } from '../../scripts/setup.mjs'
import { firstNewSeed } from '../kit/seeds.mjs'
import { changedFiles } from './git.mjs'
import { prepareRun } from './prepare-run.mjs'
import { ReleaseRecord } from './release-record.mjs'
import { TestReport } from './report.mjs'
import { runStages } from './stages.mjs'
import { TIERS } from './tiers.mjs'
import { touchedStages } from './touched.mjs'

const USAGE = `usage: node test/runner/main.mjs ${Object.keys(TIERS).join('|')} [STAGE…] [options]
  --keep-going     go on after a failed stage
  --list           print the names of the stages that would run, as JSON
  --since COMMIT   with "changed": the base of the diff (default: main)
  --verdict        with "release": run nothing, and exit with 0 only if the commit has passed every stage`
const OPTIONS = {
  'keep-going': { type: 'boolean' },
  list: { type: 'boolean' },
  since: { type: 'string' },
  verdict: { type: 'boolean' },
}

const print = (line) => process.stdout.write(`${line}\n`)

/** Decides what to run. Throws if the arguments or the working tree do not allow the run. */
function plan() {
  const { values: flags, positionals } = parseArgs({ options: OPTIONS, allowPositionals: true })
  const [name, ...wanted] = positionals
  if (!Object.hasOwn(TIERS, name) || (flags.since !== undefined && name !== 'changed')) throw new Error(USAGE)
  if (flags.verdict && (name !== 'release' || wanted.length > 0 || flags.list)) throw new Error(USAGE)
  const tier = TIERS[name]
  const known = tier.stages.map((stage) => stage.name)
  const unknown = wanted.find((each) => !known.includes(each))
  if (unknown !== undefined)
    throw new Error(`the ${name} tier has no stage "${unknown}"; its stages are ${known.join(', ')}`)

  let stages = tier.stages.filter((stage) => wanted.length === 0 || wanted.includes(stage.name))
  if (name === 'changed') stages = touchedStages(stages, changedFiles(root, flags.since ?? 'main'))
  const record = name === 'release' ? new ReleaseRecord(root) : undefined
  // The names of many stages would exceed the limit of a file name.
  const label = wanted.length === 1 ? `${name}-${wanted[0]}` : name
  return {
    stages: record?.missing(stages) ?? stages,
    stopsAtFailure: tier.stopsAtFailure && !flags['keep-going'],
    skipsFail: !tier.allowsSkips || process.env.CI === 'true',
    seed: tier.hasNewSeeds ? (record?.seed ?? firstNewSeed()) : undefined,
    buildsFirst: tier.buildsFirst,
    record,
    onlyLists: flags.list,
    onlyJudges: flags.verdict,
    timesFile: join(root, 'test-results', `${label.replaceAll('/', '-')}.tsv`),
  }
}

async function run({ stages, stopsAtFailure, skipsFail, seed, buildsFirst, record, timesFile }) {
  // Without a handler, a signal would skip the exit handlers that stop vitest and remove the run's directory.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(signal, () => process.exit(128 + constants.signals[signal]))

  print(`stages to run: ${stages.map(({ name }) => name).join(', ') || 'none'}`)
  // All files get the same seed, also if the run lasts past midnight.
  if (seed !== undefined) process.env.COPPICE_FIRST_SEED = String(seed)
  const seedLine = seed === undefined ? '' : `COPPICE_FIRST_SEED=${seed} repeats the seeds and shares of this run\n`
  process.stdout.write(seedLine)
  const report = new TestReport({ skipsFail })
  try {
    await prepareRun()
    if (buildsFirst && stages.length > 0) await build()
    mkdirSync(join(root, 'test-results'), { recursive: true })
    await runStages({ stages, stopsAtFailure }, report, (result) => {
      writeFileSync(timesFile, report.table())
      record?.add(result)
    })
  } catch (error) {
    report.fail(error.message)
  }
  if (record !== undefined) print(record.verdict(TIERS.release.stages).text)
  process.stdout.write(seedLine + report.summary())
  process.exitCode = report.failed === 0 ? 0 : 1
}

function judge({ record }) {
  const { ok, text } = record.verdict(TIERS.release.stages)
  print(text)
  process.exitCode = ok ? 0 : 1
}

let planned
try {
  planned = plan()
} catch (error) {
  process.stderr.write(`${error.message}\n`)
  process.exit(2)
}
if (planned.onlyLists) print(JSON.stringify(planned.stages.map(({ name }) => name)))
else if (planned.onlyJudges) judge(planned)
else await run(planned)
