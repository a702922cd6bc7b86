// Assigns every test file to a tier. A new unit test runs in `npm test`, and a new process or fuzz
// test in `npm run test:full`, unless it is listed here.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../scripts/setup.mjs'
import { rotated } from '../kit/seeds.mjs'

/** The directories of each vitest project. */
export const PROJECT_DIRS = { unit: ['unit', 'conformance'], fuzz: ['fuzz', 'scenario'], process: ['process'] }

/** Unit tests that share a worker's modules in `npm run check`: they must not mock modules or keep global state. */
const FAST = ['unit/protocol/', 'unit/configsvc/', 'unit/clerk/', 'unit/checker/']

/** Unit tests that take too long for `npm test`. */
const SLOW = [
  'conformance/etcd-differential.',
  'conformance/data-dir-lock.',
  'conformance/etcd-connection.',
  'conformance/etcd-grpc.',
  'conformance/etcd-revisions.',
  'conformance/http-versions.',
  'conformance/small-disk.',
  'conformance/unauthenticated-connections.',
  'conformance/wire-reads.',
  'unit/authority/renewing.',
  'unit/cli/machine-bundle.',
  'unit/embedded/cluster.',
  'unit/embedded/copies.',
  'unit/embedded/write-order.',
  'unit/machine/aborts.',
  'unit/machine/effects.',
  'unit/machine/outcomes.',
  'unit/machine/simulate.',
  'unit/machine/topic-watch.',
  'unit/machine/troubled-calls.',
  'unit/mergeable/no-edit-lost.',
  'unit/replica-shell/crash.',
  'unit/replica-shell/segments-after-crash.',
  'unit/replica-shell/several-groups.',
]

/** The process and fuzz tests of `npm test`. */
const SAMPLE = [
  'fuzz/sample.',
  'scenario/put-path.',
  'process/hosts/lost-data.',
  'process/security/closed-cluster.',
  'process/releases/released-data.',
]

/**
 * Long process tests, of which `npm run test:full` runs the third that the commit hash selects. With all of them, a slow host
 * comes close to the time limit of CI. They are in order of duration, so that the thirds take equally long.
 */
const LONG = [
  'packaging/installs',
  'command/help-examples',
  'machines/machine-limits',
  'backups/cluster-backup',
  'replication/config-servers',
  'mergeable/shopping-list',
  'packaging/packages',
  'hosts/host-loss',
  'hosts/helm',
  'backups/mistaken-recovery',
  'backups/disaster-recovery',
  'command/lock-command',
  'network/proxies',
  'store/aborts',
  'store/journal',
].map((name) => `test/process/${name}.test.ts`)

/** The files that `npm run test:full` leaves to other commits. */
export function deferredFiles() {
  const selected = rotated(LONG)
  return LONG.filter((file) => !selected.includes(file))
}

/** The process tests that `npm run test:full` repeats on Node 24. */
export const ON_NODE_24 = ['packaging/demos', 'security/closed-cluster', 'etcd/etcd-tls', 'machines/own-machine'].map(
  (name) => `test/process/${name}.test.ts`,
)

/** The adapters whose suites run in `npm test`. */
export const SAMPLE_ADAPTERS = ['express-session']

/** The first tier that runs a file: `check`, `test` or `full`. `file` is relative to the test directory. */
function tierOf(file, project) {
  const isIn = (list) => list.some((prefix) => file.startsWith(prefix))
  if (project !== 'unit') return isIn(SAMPLE) ? 'test' : 'full'
  if (isIn(SLOW)) return 'full'
  return isIn(FAST) ? 'check' : 'test'
}

/** The test files of a project that belong to one of `tiers`, relative to the repository. */
export function testFiles(project, tiers) {
  return PROJECT_DIRS[project]
    .flatMap((dir) => readdirSync(join(root, 'test', dir), { recursive: true }).map((file) => `${dir}/${file}`))
    .map((file) => file.replaceAll('\\', '/'))
    .filter((file) => file.endsWith('.test.ts') && tiers.includes(tierOf(file, project)))
    .map((file) => `test/${file}`)
}

/**
 * Process tests that run with no other cluster beside them, because they assert that no failover occurs, or depend on
 * leases and TTLs of a second or less, or run programs that would log a warning if they were stalled.
 */
const ALONE = [
  'handover',
  'features-under-faults',
  'large-values',
  'restart',
  'time',
  'expiry',
  'holders',
  'released',
  'released-programs',
]

/** Long simulator runs, which depend on no real time and have long timeouts. */
const WHEN_IDLE = [
  'fuzz/seeds-',
  'fuzz/recovery.',
  'scenario/mutants.',
  'scenario/scenarios.',
  'scenario/deaths.',
  'scenario/recipes.',
]

/** The unit tests of pure code. Most of them take less time than loading the sources does. */
const PURE = [...FAST, 'unit/replica-core/', 'unit/vkv/', 'unit/sim/']
/** A test that mocks, does I/O or uses the state of its process needs a process of its own. */
const IMPURE = /\bvi\b|\bprocess\.|globalThis|'node:|@coppice\/embedded|\/server'/

/**
 * How a file is scheduled: `alone`, `whenIdle` (on the CPU time that other tests leave), `shared` (with the modules that
 * its worker has already loaded), or `paired` with one other.
 */
export function scheduleOf(file) {
  const isPure = PURE.some((prefix) => file.startsWith(`test/${prefix}`))
  if (isPure && !IMPURE.test(readFileSync(join(root, file), 'utf8'))) return 'shared'
  if (file.startsWith('test/process/') && ALONE.some((name) => file.endsWith(`/${name}.test.ts`))) return 'alone'
  return WHEN_IDLE.some((prefix) => file.startsWith(`test/${prefix}`)) ? 'whenIdle' : 'paired'
}
