// Writes the snapshot with which a replica's log continues after `coppice reset-cluster-id` (core/storage/rollback.ts).
import { lastOf } from '@coppice/protocol'
import { nodeBytes, randomSeed } from '@coppice/runtime'
import { StartupError } from '@coppice/runtime/server'
import type { SnapshotHeader } from '../../core/stored.ts'
import { encodeSummaries } from '../../core/journal/summary.ts'
import { skipsOf, withSkip } from '../../core/services/time/timeline.ts'
import { restoredSnapshot } from '../../core/storage/restored.ts'
import { indexAfterRollback, SKIPPED } from '../../core/storage/rollback.ts'
import type { ReplicaLoader } from '../../index.ts'
import type { ReplicaStorage } from '../store/storage.ts'
import type { TimelineFile } from '../store/time/timeline-file.ts'

/** No core waits for these writes. */
const NO_TOKEN = 0
const MAX_QUEUED_CHUNKS = 32

export interface SkipHost {
  readonly store: ReplicaStorage
  readonly freeDiskBytes: () => number
  readonly timeline: TimelineFile | undefined
}

/**
 * Returns why the indexes cannot be skipped, or undefined once they are. In both cases the state must be loaded again.
 * `flush` executes the requests of the journal until there are none.
 */
export async function skipIndexes(
  { stored: state, journalIo }: ReplicaLoader,
  { store, freeDiskBytes, timeline }: SkipHost,
  flush: () => Promise<void>,
): Promise<string | undefined> {
  const { changes: journal, log, machine } = state
  const { rolledBackIn: _, ...meta } = store.meta
  const index = indexAfterRollback(log.nextIndex, lastOf(meta.lineage)[1], meta.clusterId)
  const giveUp = (reason: string): string => {
    store.write(NO_TOKEN, [{ kind: 'meta', meta }])
    return reason
  }
  if (index === undefined) return giveUp('no higher ones are left')
  if (state.unapplied.length > 0) return giveUp('a value is damaged')
  const neededBytes = 2 * (machine.size?.bytes ?? 0)
  if (freeDiskBytes() < neededBytes)
    throw new StartupError(
      'STORE_UNUSABLE',
      `the first start after "coppice reset-cluster-id" writes a snapshot, and needs ${neededBytes} free bytes for ${store.path}: make space, and start the server again`,
    )
  // The copies of all groups are from one moment, so their calls to each other still run exactly once.
  machine.supervision?.onRestored?.({ index, end: log.nextIndex, isLossless: true })
  let marks: Pick<SnapshotHeader, 'journal' | 'summaries' | 'values'> | undefined = {}
  if (machine.journalUser !== undefined) {
    machine.journalUser.onRestored?.(index - 1)
    journal.floor = index
    marks = undefined
    journalIo.mark(log.elapsedMs, (found) => {
      marks = found && { ...found, summaries: encodeSummaries(journal.blocks) }
    })
    await flush()
    if (marks === undefined) return giveUp('a value is damaged, or the disk is full')
  }
  const spans = withSkip(timeline?.spans ?? [], log.nextIndex, index)
  timeline?.keep(spans)
  const skipped = { ...meta, skips: skipsOf(spans) }
  const identity = { snapshotId: `${SKIPPED}${index}.${randomSeed().toString(36)}`, lineage: meta.lineage }
  for (const write of restoredSnapshot(state, index, nodeBytes, marks, identity).writes) {
    if (write.kind !== 'snapshotChunk' || write.chunk % MAX_QUEUED_CHUNKS === 0) await store.drained()
    store.write(
      NO_TOKEN,
      write.kind === 'snapshotChunk'
        ? [write]
        : [write, { kind: 'cutSuffix', from: 0 }, { kind: 'meta', meta: skipped }],
    )
  }
  return undefined
}
