// Reads what a stopped store holds from a given index on, for a replica whose cluster was replaced.
import { EMPTY_BYTES, Reader, readRecordHeader, readRun, RECORD_HEADER_BYTES } from '@coppice/protocol'
import { entriesOf, readChanges, type Change, type Index, type Run } from '@coppice/protocol'
import { nodeText } from '@coppice/runtime'
import type { Journal } from '../../core/journal/journal.ts'
import type { StateMachine } from '../../core/state/state-machine.ts'
import { openReadOnlyStore } from '../store/read-only-store.ts'
import type { RecoverySink } from '../store/storage.ts'
import { loadBackup } from './load-backup.ts'
import { RestoredFiles } from './restored-files.ts'
import { NO_LOSS, type Loss } from './salvage.ts'
import type { StoppedStore } from './stopped-store.ts'

/**
 * Counts the client requests and token changes from the index `from` on. `countedFrom` is the index at which the log on
 * the disk begins, if that is later than `from`.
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
  if (from < stopped.end) await replay(dir, { record, snapshotChunk: () => undefined })
  return { writes, countedFrom: Math.max(from, first) }
}

function isWrite(run: Run, bytes: Uint8Array): boolean {
  if (run.kind !== 'tokens') return run.kind === 'requests'
  return (JSON.parse(nodeText.decode(bytes.subarray(run.start, run.end))) as { kind: string }).kind !== 'use'
}

/**
 * Loads the store into the empty `machine`, and returns the changes from the index `from` on, without their payloads. The
 * changes below `completeFrom` are no longer known. With a `scratchDir`, the machine's large values are in files there
 * until `close`.
 */
export async function loadChanges(
  stopped: { backup(): AsyncIterable<Uint8Array> },
  machine: StateMachine,
  from: Index,
  scratchDir?: string,
): Promise<{
  readonly changes: readonly Change[]
  readonly completeFrom: Index
  readonly loss: Loss
  /** The wall-clock time at which the log's time was 0. */
  readonly originMs: number
  close(): Promise<void>
}> {
  const scratch = scratchDir === undefined ? undefined : new RestoredFiles(scratchDir)
  const close = async (): Promise<void> => scratch?.discard()
  const changes: Change[] = []
  let position = 0
  const onChanges = (journal: Journal): void => {
    position = journal.scan(position, journal.end, Infinity, (block, start, end, index) => {
      for (const change of index < from ? [] : readChanges(block, start, end))
        changes.push({ ...change, topic: new Uint8Array(change.topic), payload: EMPTY_BYTES })
      return true
    })
  }
  try {
    // Unlike the store's own snapshot, that of a backup holds the changes before it.
    const options = { backup: stopped.backup(), machine: () => machine, onChanges }
    const { state, loss = NO_LOSS, atMs } = await loadBackup(options, scratch)
    const originMs = Math.floor(atMs - state.log.elapsedMs)
    return { changes, completeFrom: Math.max(from, state.changes.floor), loss, originMs, close }
  } catch (error) {
    await close()
    throw error
  }
}

async function replay(dir: string, sink: RecoverySink): Promise<void> {
  const store = await openReadOnlyStore(dir)
  try {
    await store.replay(sink)
  } finally {
    await store.close()
  }
}
