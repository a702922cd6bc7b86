// There are two lanes to the disk (PROTOCOL 7). Snapshot chunks have their own, so that the log never waits for them.
// The writes of one lane become durable in order. A write that changes the durable metadata or truncates the log waits
// for all earlier writes.
import type { DiskWrite } from '../io.js'

/** Whether an effect with these writes uses the bulk lane. */
export function isBulk(writes: readonly DiskWrite[]): boolean {
  return writes.length > 0 && writes.every(isBulkWrite)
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
