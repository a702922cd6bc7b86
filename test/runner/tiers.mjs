// The tiers of tests. A tier is a sequence of stages, and the suffix of a test file decides its stage.
import { filesWith } from './test-files.mjs'

/**
 * @typedef {object} Stage
 * @property {string} name
 * @property {Record<string, string[]>} [checks] Node programs that must exit with 0, by name.
 * @property {string[]} [files] The test files that it runs.
 * @property {string[]} [adapters] The folders below adapters/ whose tests it runs. An empty list means all.
 * @property {boolean} [newest] Tests the adapters with the newest releases of their libraries, instead of the pinned ones.
 * @property {number} [workers] The number of files that run side by side. Default: that of vitest.config.ts.
 * @property {boolean} [background] Runs at the lowest priority, beside the later stages. Its tests must use no real time.
 */

const TSC = 'node_modules/typescript/bin/tsc'
/** Tests with servers spend much of their time waiting for timeouts, so two of them do not fill two cores. */
const WAITING_WORKERS = 3

/** @type {Stage[]} */
const QUICK = [
  {
    name: 'checks',
    checks: {
      types: [TSC],
      'types of the dashboard': [TSC, '-p', 'packages/dashboard/src/browser'],
      'types of pure code': [TSC, '-p', 'tsconfig.pure.json'],
      lint: ['node_modules/oxlint/bin/oxlint', '--deny-warnings'],
    },
  },
  { name: 'unit', files: filesWith('') },
  { name: 'smoke', files: filesWith('smoke') },
]

/** @type {Stage[]} */
const CI = [
  ...QUICK,
  {
    name: 'slow-checks',
    checks: {
      'types of tests': [TSC, '-p', 'tsconfig.test.json'],
      format: ['node_modules/prettier/bin/prettier.cjs', '--check', '--log-level=warn', '.'],
      'API reference': ['scripts/api-docs.mjs', '--check'],
      'unused code': ['node_modules/knip/bin/knip.js', '--no-config-hints'],
    },
    background: true,
  },
  { name: 'slow-unit', files: filesWith('slow'), background: true },
  { name: 'simulation', files: filesWith('sim'), background: true },
  // These two leave much more CPU time to the background than `process` does, so they come before it.
  { name: 'integration', files: filesWith('integration', 'isolated'), workers: WAITING_WORKERS },
  { name: 'adapter-data', adapters: ['released'] },
  { name: 'process', files: filesWith('process', 'serial'), workers: WAITING_WORKERS },
]

/** The shards that only simulate. The first one also has the simulated tests of the other features. */
export const SIMULATED = ['simulation', 'mutants', 'majority']
/** A file of these features runs up to five hosts with TLS. Three such files starve the config servers. */
const WITH_MANY_HOSTS = ['hosts', 'network', 'security']

/** The folder below test/system. */
const featureOf = (file) => file.split('/')[2]
const simulated = Map.groupBy(filesWith('sim.nightly'), (file) =>
  SIMULATED.includes(featureOf(file)) ? featureOf(file) : SIMULATED[0],
)
const withServers = Map.groupBy(filesWith('process.nightly', 'serial.nightly'), featureOf)

/** @type {Stage[]} The stages of this tier are its shards, which are independent of each other. */
const NIGHTLY = [
  ...SIMULATED.map((name) => ({ name, files: simulated.get(name) ?? [], background: true })),
  ...[...withServers].map(([name, files]) => ({
    name,
    files,
    workers: WITH_MANY_HOSTS.includes(name) ? 2 : WAITING_WORKERS,
  })),
  { name: 'adapters', adapters: [], newest: true },
]

/** @type {Stage[]} */
const ALL = Object.entries({ ci: CI, nightly: NIGHTLY }).flatMap(([tier, stages]) =>
  stages.map((stage) => ({ ...stage, name: `${tier}/${stage.name}` })),
)

/** With `buildsFirst`, the bundle is built before the first stage, because any stage may run alone in a new clone. */
export const TIERS = {
  quick: { stages: QUICK, stopsAtFailure: true, allowsSkips: false },
  ci: { stages: CI, stopsAtFailure: true, allowsSkips: true },
  nightly: { stages: NIGHTLY, stopsAtFailure: false, allowsSkips: true, hasNewSeeds: true, buildsFirst: true },
  release: { stages: ALL, stopsAtFailure: false, allowsSkips: false, hasNewSeeds: true, buildsFirst: true },
  changed: { stages: ALL, stopsAtFailure: true, allowsSkips: true, hasNewSeeds: true },
}
