// Decides which stages a change touches.
import { matchesGlob } from 'node:path/posix'
import { usedBy } from './references.mjs'
import { SIMULATED } from './tiers.mjs'

/** These stages also check the test files and the documents. */
const FOR_ANY_CHANGE = ['ci/checks', 'ci/unit', 'ci/slow-checks']

/** The shards that test these files, but are not named like one of their folders. All rows that match apply. */
const SUBJECTS = {
  'packages/{protocol,configsvc,replica,clerk,vkv,server}/**': [...SIMULATED, 'releases', 'replication'],
  'packages/{sim,mergeable,runtime/src/disk/memory}/**': SIMULATED,
  'packages/{replica,clerk,vkv}/**': ['store', 'values', 'mergeable', 'damage', 'full-disks', 'adapters', 'backups'],
  'packages/{cli,configsvc,server}/**': ['backups', 'hosts', 'procedures', 'security'],
  'packages/{cli,monitoring}/**': ['command', 'monitoring'],
  'packages/etcd-api/**': ['etcd', 'kubernetes', 'standbys'],
  'packages/{machine,simulate}/**': ['machines', 'releases'],
  'packages/runtime/**': ['full-disks', 'hosts', 'network', 'platforms', 'replication', 'security'],
  '{adapters,packages/embedded}/**': ['adapters', 'examples', 'packaging'],
  '{package*.json,{bin,entries,scripts}/**}': ['packaging', 'platforms'],
  'deploy/**': ['containers', 'kubernetes', 'hosts'],
  'test/released/**': ['releases'],
}

/** The names of the shards whose subject this file is. A folder `backup` or `backups` stands for the shard `backups`. */
function shardsOf(file) {
  const folders = file.startsWith('test/') ? [] : file.split('/').slice(0, -1)
  const listed = Object.entries(SUBJECTS).flatMap(([glob, shards]) => (matchesGlob(file, glob) ? shards : []))
  return [...folders, ...folders.map((name) => `${name}s`), ...listed].map((name) => `nightly/${name}`)
}

/**
 * A file touches the shards of its subject, and each stage whose tests name it, directly or through their helpers. It also
 * touches all of CI, unless it is a test file or belongs to one feature of the system.
 * @param {readonly import('./tiers.mjs').Stage[]} stages Their names begin with that of their tier.
 * @param {readonly string[]} changed Paths relative to the repository.
 */
export function touchedStages(stages, changed) {
  if (changed.length === 0) return []
  const touchesCi = changed.some((file) => !/^test\/(system\/(?!support\/)|.*\.test\.ts$)/.test(file))
  const shards = changed.flatMap(shardsOf)
  return stages.filter(({ name, files = [] }) => {
    if (FOR_ANY_CHANGE.includes(name) || shards.includes(name) || (touchesCi && name.startsWith('ci/'))) return true
    const used = usedBy(files)
    return changed.some((file) => used.has(file))
  })
}
