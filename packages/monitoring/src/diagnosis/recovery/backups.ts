// Finds scheduled backups that fail, are overdue or are not encrypted, and backups of other clusters in the same location.
import { listOf, type Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'

const NAME = 'backup'
/** A backup is overdue after two backup intervals plus this many ms, which allow time for writing it. */
const GRACE_MS = 10 * 60_000

export function backupFindings(cluster: InspectedCluster): Finding[] {
  return [...foreignBackups(cluster), ...failingBackups(cluster), ...unencryptedBackups(cluster)]
}

function unencryptedBackups({ servers }: InspectedCluster): Finding[] {
  const ids = servers.filter(({ vitals }) => vitals?.backups?.isPlaintextInS3 === true).map(({ id }) => id)
  if (ids.length === 0) return []
  return [
    {
      name: 'unencrypted-backups',
      cause: `the scheduled backups of ${listOf(ids)} go to S3 unencrypted`,
      effect: 'Whoever can read the bucket can read all keys and values',
      next: `Create a key pair with "coppice backup keygen", set COPPICE_BACKUP_ENCRYPT_TO to its public key, and restart ${listOf(ids)}`,
      // The bucket may have its own protection, and a health check of a working cluster must not fail after an upgrade.
      isAdvice: true,
      isHint: true,
    },
  ]
}

function foreignBackups({ servers }: InspectedCluster): Finding[] {
  const found = servers.flatMap(({ vitals }) => vitals?.backups?.foreign ?? [])
  return [...new Set(found.map(({ location }) => location))].map((location) => {
    const clusters = new Set(found.flatMap((each) => (each.location === location ? each.clusters : [])))
    return {
      name: 'foreign-backups',
      cause: `${location} holds backups of another cluster (${[...clusters].join(', ')}), and this cluster was not restored from them`,
      effect:
        'If this cluster has replaced a lost one, it started empty and lacks that data. Those files are not deleted',
      next:
        'List them with "coppice backup ls" and that location. To get their data back, save what this cluster holds with "coppice backup FILE", ' +
        'stop it, and run "coppice init --restore" with a new data directory. Otherwise give each cluster a location of its own',
    }
  })
}

function failingBackups({ state, servers }: InspectedCluster): Finding[] {
  return servers.flatMap(({ id, vitals }) => {
    if (vitals?.backups === undefined) return []
    const { failing, lastError, lastSuccessAtMs, sinceMs, everyMs, nowMs } = vitals.backups
    const effect =
      lastSuccessAtMs === undefined
        ? `${id} has no backup file from which the cluster could be restored`
        : `Its newest backup file is from ${new Date(lastSuccessAtMs).toISOString()}`
    if (failing) {
      const next = `Repair the destination that --backup-to names on ${id}; the backup is retried automatically`
      return [{ name: NAME, cause: `the scheduled backups of ${id} fail: ${lastError ?? 'see its log'}`, effect, next }]
    }
    // Only a member's backup can be overdue, because a spare has no data to back up.
    const isOverdue = nowMs - Math.max(lastSuccessAtMs ?? 0, sinceMs) > 2 * everyMs + GRACE_MS
    if (!isOverdue || state?.members.includes(id) !== true) return []
    const next = `Check the log of ${id}, and whether the destination of --backup-to responds`
    return [{ name: NAME, cause: `the scheduled backup of ${id} is overdue`, effect, next }]
  })
}
