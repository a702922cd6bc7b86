// Reads what a stopped store holds from a given index on, for a replica whose cluster was replaced.
import { MIN_LOG_BYTES_KEPT, Reader, readRecordHeader, readRun, RECORD_HEADER_BYTES } from '@coppice/protocol'
import { entriesOf, readChanges, type Change, type Index, type Run } from '@coppice/protocol'
import { nodeBytes, nodeText } from '@coppice/runtime'
import type { StateMachine } from '../../core/state/state-machine.js'
import { StoredState } from '../../core/storage/stored-state.js'
import { openReplicaStore } from '../store/open-store.js'
import type { RecoverySink } from '../store/storage.js'
import { readBackup } from './read-backup.js'
import { RestoredValues } from './restored-values.js'
import type { StoppedStore } from './stopped-store.js'

/** Large enough that replaying a log drops none of its changes. */
const CHANGE_LOG_BYTES = 2 ** 40

/**
 * Counts the client requests and token changes from the index `from` on. `countedFrom` is the index at which the log on
 * the disk begins, if that is later than `from`.
 * @internal
 */
export async function countWrites(
  dir: string,
  stopped: StoppedStore,
  from: Index,
): Promise<{ readonly writes: number; readonly countedFrom: Index }> {
  let writes = 0
  let first = stopped.end
  const record = (bytes: Uint8Array): void => {
    let index = readRecordHeader(bytes).firstIndex
    first = Math.min(first, index)
    for (const reader = new Reader(bytes, RECORD_HEADER_BYTES); reader.at < reader.end;) {
      const run = readRun(reader)
      index += entriesOf(run)
      if (isWrite(run, bytes)) writes += Math.max(0, Math.min(entriesOf(run), index - from))
    }
  }
  if (from < stopped.end) await replay(dir, stopped, { record, snapshotChunk: () => undefined })
  return { writes, countedFrom: Math.max(from, first) }
}

function isWrite(run: Run, bytes: Uint8Array): boolean {
  if (run.kind !== 'tokens') return run.kind === 'requests'
  return (JSON.parse(nodeText.decode(bytes.subarray(run.start, run.end))) as { kind: string }).kind !== 'use'
}

/**
 * Loads the store into the empty `machine`, and returns the changes from the index `from` on. The changes below
 * `completeFrom` are no longer known. With a `scratchDir`, the machine's large values are in files there until `close`.
 * @internal
 */
export async function loadChanges(
  stopped: StoppedStore,
  machine: StateMachine,
  from: Index,
  scratchDir?: string,
): Promise<{ readonly changes: readonly Change[]; readonly completeFrom: Index; close(): Promise<void> }> {
  const scratch = scratchDir === undefined ? undefined : new RestoredValues(scratchDir)
  const close = async (): Promise<void> => scratch?.discard()
  const options = {
    minLogBytesKept: MIN_LOG_BYTES_KEPT,
    changeLogBytes: CHANGE_LOG_BYTES,
    values: scratch && { disk: scratch.disk },
  }
  const state = new StoredState(options, stopped.meta.lineage, machine, nodeBytes)
  // Unlike the store's own snapshot, that of a backup holds the changes before it.
  await readBackup(stopped.backup(), () => ({
    snapshotChunk: (header, chunk, bytes) => state.addSnapshotChunk(header, chunk, bytes),
    record: (bytes) => state.addRecord(bytes),
    ...scratch?.sinkInto(state),
  })).catch((error: unknown) => close().then(() => Promise.reject(error)))
  state.begin()
  const log = state.changes
  const changes: Change[] = []
  log.scan(
    log.seek(Math.max(from, log.floor))!,
    log.end,
    Infinity,
    (chunk, start, end) => changes.push(...readChanges(chunk, start, end)) > 0,
  )
  return { changes, completeFrom: Math.max(from, log.floor), close }
}

async function replay(dir: string, { meta }: StoppedStore, sink: RecoverySink): Promise<void> {
  const store = await openReplicaStore(dir, { id: meta.id, group: meta.group })
  try {
    await store.recover(sink, undefined, () => undefined)
  } finally {
    await store.close()
  }
}
