// Says why an epoch began.
import type { EpochSummary } from '@coppice/protocol'

/** The stored cause `restore` is shown as "repair", because it has nothing to do with backups. */
export function causeText({ cause, detail }: Pick<EpochSummary, 'cause' | 'detail'>): string {
  const word = cause === 'restore' ? 'repair' : cause
  return detail === '' ? word : `${word}: ${detail}`
}
