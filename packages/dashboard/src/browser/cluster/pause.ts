// Chooses the write pause that the dashboard's summary shows.
import type { SeenEpoch } from '../api/cluster-api.ts'

/**
 * The epoch with the longest write pause in the most recent incident; undefined when no pause is known. `epochs` are
 * ordered newest first. A failover is followed by an epoch that adds a replacement, whose short pause must not hide it.
 */
export function longestRecentPause<Epoch extends Pick<SeenEpoch, 'cause' | 'writePauseMs'>>(
  epochs: readonly Epoch[],
): Epoch | undefined {
  const start = epochs.findIndex(({ cause }) => cause !== 'restore')
  const incident = epochs
    .slice(0, start < 0 ? undefined : start + 1)
    .filter(({ writePauseMs }) => writePauseMs !== null)
  return incident.toSorted((x, y) => y.writePauseMs! - x.writePauseMs!)[0]
}
