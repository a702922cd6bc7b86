// Compares two releases on drawn programs, and exits with 1 if a difference is not listed.
//   node test/oracles/releases/main.mjs OLDER NEWER [--kind NAME]... [--seed FIRST] [--seeds COUNT] [--shrink]
// A release is an archived version, `today`, or the directory of a built clone.
import { parseArgs } from 'node:util'
import { compareReleases, isUnexplained } from './compare.mjs'
import { KINDS } from './kinds.mjs'
import { describe, shrink } from './report.mjs'
import { Side } from './side.mjs'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    kind: { type: 'string', multiple: true, default: Object.keys(KINDS) },
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '20' },
    shrink: { type: 'boolean', default: false },
  },
})
const [firstSeed, seeds] = [Number(values.seed), Number(values.seeds)]
const plan = { firstSeed, counts: Object.fromEntries(values.kind.map((kind) => [kind, seeds])) }
if (positionals.length !== 2) throw new Error('name the older and the newer release, such as: 0.5.0 today')
if (!values.kind.every((kind) => kind in KINDS))
  throw new Error(`--kind must be one of ${Object.keys(KINDS).join(', ')}`)
if (![firstSeed, seeds].every((number) => Number.isInteger(number) && number > 0))
  throw new Error('--seed and --seeds must be positive integers')

const print = (line) => process.stdout.write(`${line}\n`)
const [older, newer] = positionals.map((name) => new Side(name))
try {
  const { programs, observations, differences, succeeded } = await compareReleases(older, newer, plan, async (each) => {
    if (!isUnexplained(each)) return
    const smallest = values.shrink ? await shrink(each, older, newer) : undefined
    print(describe(smallest ?? each, older, newer, smallest?.program.steps))
    process.exitCode = 1
  })
  print(`${programs} programs, ${observations} observations, ${succeeded.size} kinds of successful call`)
  const names = differences.map(({ listed, isRace }) =>
    listed ? `listed: ${listed.name}` : isRace ? 'races' : 'unexplained',
  )
  for (const name of new Set(names))
    print(`${String(names.filter((each) => each === name).length).padStart(6)} ${name}`)
} finally {
  await Promise.all([older.close(), newer.close()])
}
