// Finds a backup schedule whose interval was probably meant in seconds. A number without a unit means milliseconds.
import type { Finding } from '../finding.js'
import type { InspectedCluster } from '../view/inspection.js'

/** From this many milliseconds on, the number is an unlikely one of seconds: it would be more than eleven days. */
const PLAUSIBLE_MS = 1_000_000

export function backupIntervalFindings({ servers }: Pick<InspectedCluster, 'servers'>): Finding[] {
  return servers.flatMap(({ id, vitals }) => {
    const { everyMs = Infinity, hasNoUnit } = vitals?.backups ?? {}
    if (hasNoUnit !== true || everyMs >= PLAUSIBLE_MS) return []
    return {
      name: 'backup-interval',
      cause: `the backup interval of ${id} is ${everyMs} without a unit, which means every ${everyMs} milliseconds`,
      effect: 'Only the newest files are kept, so they reach back a thousandth as far as they would with seconds',
      next: `Set --backup-every or COPPICE_BACKUP_EVERY to ${everyMs}s, or to ${everyMs}ms if you mean that, and restart ${id}`,
      // The number may be meant, and a health check of a working cluster must not fail after an upgrade.
      isAdvice: true,
      isHint: true,
    }
  })
}
