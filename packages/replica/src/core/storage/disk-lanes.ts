// Writes reach the disk through two queues, called lanes (PROTOCOL 7). Snapshot chunks use the bulk lane, so that log
// writes never wait for a snapshot. The writes of one lane become durable in order. A write that changes the durable
// metadata or truncates the log waits for all earlier writes.
import type { DiskWrite } from '../stored.ts'

/** Whether these writes go to the bulk lane, the disk queue for snapshots and log compaction. */
export function isBulk(writes: readonly DiskWrite[]): boolean {
  return writes.length > 0 && writes[0]!.kind !== 'record' && writes.every(isBulkWrite)
}

function isBulkWrite(write: DiskWrite): boolean {
  switch (write.kind) {
    case 'snapshotBegin':
    case 'snapshotChunk':
    case 'snapshotCommit':
    case 'snapshotDrop':
    case 'cutPrefix':
      return true
    case 'record':
    case 'meta':
    case 'cutSuffix':
      return false
  }
}
