// Keeps a clone out of the backups of its original (PROTOCOL M4). Both have one cluster id, so the clone would delete the
// original's files, and a restore could choose its data. Only the location tells a clone from a cluster that has moved:
// an original keeps writing there.
import { ExitError, EXIT } from '../../base/exit.ts'
import { serverNote } from '../../base/server-note.ts'
import type { Placement } from '../../start/placement.ts'
import type { ScheduledFile } from '../storage/catalog.ts'

/** The least time beyond one interval that an original gets to finish a backup. */
const MIN_MARGIN_MS = 20_000

/**
 * Returns the time for which a replica must not write to the location `dir`, and throws if its original does. `last` is
 * the newest file with the ids of this replica and its cluster.
 */
export function holdAfterRelocation(
  placement: Placement,
  last: ScheduledFile | undefined,
  { dir, everyMs }: { readonly dir: string; readonly everyMs: number },
): number {
  if (!placement.state.mayBeClone) return 0
  if (last !== undefined) {
    const now = Date.now()
    const waitMs = everyMs + Math.max(everyMs / 2, MIN_MARGIN_MS)
    let { watched } = placement.state
    if (watched?.dir === dir && last.sequence > watched.sequence)
      throw new ExitError(
        EXIT.conditionNotMet,
        `this cluster is a copy, and its original has since written ${last.path} to ${dir}. Give the copy another backup location, or none. ` +
          `If the original is gone for good, remove ${placement.path} and restart this server`,
      )
    if (watched?.dir !== dir || watched.sinceMs > now) {
      watched = { dir, sequence: last.sequence, sinceMs: now }
      placement.update({ watched })
      serverNote(
        `all config servers have moved, so backups pause for ${Math.round(waitMs / 1_000)} s to see whether another copy of the cluster writes to ${dir}`,
      )
    }
    if (now < watched.sinceMs + waitMs) return watched.sinceMs + waitMs - now
  }
  placement.update({ mayBeClone: false, watched: undefined })
  return 0
}
