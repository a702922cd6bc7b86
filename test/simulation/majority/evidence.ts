// How the product keeps and reports writes that their group lacks.
import type { BytesPort } from '@coppice/protocol'
import type { ReplicaStore } from '@coppice/sim/internal/kit'

/** The events of a replica after which its host stops, and refuses to start again. */
export const FENCING_EVENTS: readonly string[] = ['historyForked']
/** The events with which a replica reports that it has writes that its group lacks. */
export const REPORTING_EVENTS: readonly string[] = [...FENCING_EVENTS]

/** Everything that this disk still holds, as text in which a written value can be found. */
export function heldBy(store: ReplicaStore, bytes: BytesPort): string {
  const snapshot = store.snapshot === undefined ? [] : store.chunksBySnapshot.get(store.snapshot.snapshotId)!
  const parts = [...snapshot, ...[...store.records, ...store.setAside].map((record) => record.bytes)]
  return parts.map((part) => bytes.latin1(part, 0, part.length)).join('')
}
