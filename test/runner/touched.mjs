// Decides which stages a change touches.
import { usedBy } from './references.mjs'
import { SIMULATED, testFiles } from './tiers.mjs'

/** These stages also check the test files and the documents. */
const FOR_ANY_CHANGE = ['ci/checks', 'ci/unit', 'ci/slow-checks']

/** The shards whose subject is below a path. All rows that match apply. */
export const SUBJECTS = {
  'adapters/': ['packaging', 'adapters'],
  'bin/': ['packaging', 'platforms'],
  'deploy/': ['containers', 'kubernetes', 'hosts'],
  'examples/': ['browsers', 'packaging'],
  'package.json': ['packaging', 'platforms'],
  'package-lock.json': ['packaging', 'platforms'],
  'packages/clerk/': [...SIMULATED, 'releases', 'adapters', 'replication', 'serial', 'store'],
  'packages/cli/': ['command', 'backups', 'hosts', 'procedures'],
  'packages/configsvc/': [...SIMULATED, 'hosts', 'procedures', 'releases', 'replication', 'serial'],
  'packages/dashboard/': ['browsers'],
  'packages/embedded/': ['adapters', 'packaging', 'replication'],
  'packages/etcd-api/': ['kubernetes', 'migration', 'standbys', 'store'],
  'packages/monitoring/': ['backups', 'command', 'hosts'],
  'packages/machine/': ['releases', 'machines'],
  'packages/mergeable/': ['browsers', 'simulation', 'store'],
  'packages/protocol/': [...SIMULATED, 'releases'],
  'packages/replica/': [...SIMULATED, 'backups', 'full-disks', 'damage', 'releases', 'replication', 'serial', 'store'],
  'packages/runtime/': ['full-disks', 'hosts', 'packaging', 'platforms', 'replication'],
  'packages/server/': ['backups', 'majority', 'mutants', 'hosts', 'procedures', 'releases', 'replication'],
  'packages/server/src/security/': ['migration'],
  'packages/sim/': SIMULATED,
  'packages/simulate/': ['machines'],
  'packages/vkv/': [...SIMULATED, 'releases', 'adapters', 'damage', 'serial', 'store'],
  'scripts/': ['packaging', 'platforms'],
  'test/released/': ['releases'],
}

/**
 * Every change touches all of CI, except for one of a test file or of the nightly tier. Beyond that, a file touches the
 * shards of its subject, and each stage whose tests name it, directly or through their helpers.
 * @param {readonly import('./tiers.mjs').Stage[]} stages Their names begin with that of their tier.
 * @param {readonly string[]} changed Paths relative to the repository.
 */
export function touchedStages(stages, changed) {
  if (changed.length === 0) return []
  const touchesCi = changed.some((file) => !/^test\/(nightly\/|.*\.test\.ts$)/.test(file))
  const shards = Object.entries(SUBJECTS)
    .filter(([path]) => changed.some((file) => file.startsWith(path)))
    .flatMap(([, names]) => names.map((name) => `nightly/${name}`))
  return stages.filter(({ name, folders }) => {
    if (FOR_ANY_CHANGE.includes(name) || shards.includes(name) || (touchesCi && name.startsWith('ci/'))) return true
    const used = usedBy(testFiles(folders))
    return changed.some((file) => used.has(file))
  })
}
