// Runs what is too long for a night: every test with many rounds and whole enumerations, and the long runs. All of it
// takes about a day on two cores. The last line has the totals, in which each run counts once.
//
//   npm run test:soak                  everything but those of ONLY_BY_NAME
//   npm run test:soak -- seeds drill   the named runs
import { spawnSync } from 'node:child_process'
import { build } from '../../scripts/build.mjs'
import { root } from '../../scripts/setup.mjs'
import { TestReport } from '../runner/report.mjs'

const RUNS = {
  ci: 'test/runner/main.mjs ci',
  nightly: 'test/runner/main.mjs nightly',
  damage: 'test/runner/main.mjs nightly damage',
  majority: 'test/runner/main.mjs nightly majority',
  mutants: 'test/runner/main.mjs nightly mutants',
  seeds: 'bin/coppice.js sim --from 1 --runs 20000',
  deaths: 'test/soak/deaths.mjs',
  upgrades: 'test/soak/upgrades/main.mjs --seeds 20000',
  effects: 'test/soak/effects/main.mjs --minutes 60',
  'machine-oracle': 'test/oracles/machine/main.mjs --commands 1000000',
  healthy: 'test/soak/healthy.mjs --minutes 60',
  drill: 'test/drill/main.mjs',
  kubernetes: 'test/oracles/etcd/kubernetes.mjs --minutes 10',
  containers: 'test/soak/containers.mjs podman',
}
/** `containers` needs a container engine, which the project cannot install. The others are parts of `nightly`. */
const ONLY_BY_NAME = ['containers', 'damage', 'majority', 'mutants']

const named = process.argv.slice(2)
const unknown = named.find((name) => !Object.hasOwn(RUNS, name))
if (unknown !== undefined) {
  process.stderr.write(`no soak run ${unknown}; there are ${Object.keys(RUNS).join(', ')}\n`)
  process.exit(2)
}

await build()
const report = new TestReport({ skipsFail: false })
for (const name of named.length > 0 ? named : Object.keys(RUNS).filter((each) => !ONLY_BY_NAME.includes(each))) {
  process.stdout.write(`soak: ${name}: node ${RUNS[name]}\n`)
  const env = { ...process.env, COPPICE_SOAK: '1' }
  const { status } = spawnSync(process.execPath, RUNS[name].split(' '), { cwd: root, env, stdio: 'inherit' })
  if (status === 0) report.passed++
  else report.fail(name)
}
process.stdout.write(report.summary())
process.exitCode = report.failed === 0 ? 0 : 1
