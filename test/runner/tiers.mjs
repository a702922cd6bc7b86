// The three tiers of tests. A tier is a sequence of stages, and the folder of a test file decides its stage.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../scripts/setup.mjs'

/**
 * @typedef {object} Stage
 * @property {string} name
 * @property {Record<string, string[]>} [checks] Node programs that must exit with 0, by name.
 * @property {string[]} [folders] The folders below test/ whose tests it runs.
 * @property {string[]} [adapters] The folders below adapters/ whose tests it runs. An empty list means all.
 * @property {number} [node] The major version of Node. Default: the running one.
 */

const TSC = 'node_modules/typescript/bin/tsc'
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
  { name: 'integration', folders: ['integration', 'conformance'] },
  folder('simulation'),
  folder('process'),
  { name: 'adapter-data', adapters: ['released'] },
]

/** @type {Stage[]} The stages of this tier are its shards, which are independent of each other. */
const NIGHTLY = [
  ...readdirSync(join(root, 'test/nightly'), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => ({ name, folders: [`nightly/${name}`] })),
  { name: 'adapters', adapters: [] },
  { name: 'node-22', node: 22, folders: ['smoke', 'process/machines'] },
  {
    name: 'node-24',
    node: 24,
    folders: ['unit', 'smoke', 'process/etcd', 'process/examples', 'process/machines', 'process/security'],
  },
]

export const TIERS = {
  quick: { stages: QUICK, stopsAtFailure: true, allowsSkips: false },
  ci: { stages: CI, stopsAtFailure: true, allowsSkips: true },
  nightly: { stages: NIGHTLY, stopsAtFailure: false, allowsSkips: true },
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
