// The tiers of tests. A tier is a sequence of stages, and the folder of a test file decides its stage.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../scripts/setup.mjs'

/**
 * @typedef {object} Stage
 * @property {string} name
 * @property {Record<string, string[]>} [checks] Node programs that must exit with 0, by name.
 * @property {string[]} [folders] The folders below test/ whose tests it runs.
 * @property {string[]} [adapters] The folders below adapters/ whose tests it runs. An empty list means all.
 * @property {number} [workers] The number of files that run side by side. Default: that of vitest.config.ts.
 * @property {boolean} [background] Runs at the lowest priority, beside the later stages. Its tests must use no real time.
 */

const TSC = 'node_modules/typescript/bin/tsc'
/** Tests with servers spend much of their time waiting for timeouts, so two of them do not fill two cores. */
const WAITING_WORKERS = 3
const folder = (name) => ({ name, folders: [name] })

/** @type {Stage[]} */
const QUICK = [
  {
    name: 'checks',
    checks: {
      'types of pure code': [TSC, '-p', 'tsconfig.pure.json'],
      lint: ['node_modules/oxlint/bin/oxlint', '--deny-warnings'],
    },
  },
  folder('unit'),
  folder('smoke'),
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
  },
  folder('slow-unit'),
  { name: 'integration', folders: ['integration', 'conformance'], workers: WAITING_WORKERS },
  { ...folder('simulation'), background: true },
  { ...folder('process'), workers: WAITING_WORKERS },
  { name: 'adapter-data', adapters: ['released'] },
]

/** The shards that only simulate. */
export const SIMULATED = ['simulation', 'mutants', 'majority']
const shard = (name) => ({ name, folders: [`nightly/${name}`] })

/** @type {Stage[]} The stages of this tier are its shards, which are independent of each other. */
const NIGHTLY = [
  ...SIMULATED.map((name) => ({ ...shard(name), background: true })),
  ...readdirSync(join(root, 'test/nightly'), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !SIMULATED.includes(entry.name))
    // A file of `hosts` runs up to five hosts with TLS. Three such files starve the config servers.
    .map(({ name }) => ({ ...shard(name), workers: name === 'hosts' ? 2 : WAITING_WORKERS })),
  { name: 'adapters', adapters: [] },
]

/** @type {Stage[]} */
const ALL = Object.entries({ ci: CI, nightly: NIGHTLY }).flatMap(([tier, stages]) =>
  stages.map((stage) => ({ ...stage, name: `${tier}/${stage.name}` })),
)

export const TIERS = {
  quick: { stages: QUICK, stopsAtFailure: true, allowsSkips: false },
  ci: { stages: CI, stopsAtFailure: true, allowsSkips: true },
  nightly: { stages: NIGHTLY, stopsAtFailure: false, allowsSkips: true, hasNewSeeds: true },
  release: { stages: ALL, stopsAtFailure: false, allowsSkips: false, hasNewSeeds: true },
  changed: { stages: ALL, stopsAtFailure: true, allowsSkips: true, hasNewSeeds: true },
}

/**
 * The test files in these folders below test/, relative to the repository.
 * @param {readonly string[]} folders
 */
export function testFiles(folders = []) {
  return folders
    .flatMap((dir) => readdirSync(join(root, 'test', dir), { recursive: true }).map((file) => join('test', dir, file)))
    .map((file) => file.replaceAll('\\', '/'))
    .filter((file) => file.endsWith('.test.ts'))
    .sort()
}

/**
 * The tests in a folder named `serial` run with no other test beside them. They assert that no failover occurs, depend
 * on leases of a second or less, or run programs that log a warning when they are stalled.
 */
export function isSerial(file) {
  return file.split('/').includes('serial')
}
