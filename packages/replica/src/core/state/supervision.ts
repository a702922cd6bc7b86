// An optional capability of a state machine that runs untrusted code, which may loop forever or exhaust the heap.
//
// Whether a command exceeds a limit is not deterministic, so the primary decides for all replicas. The primary applies
// the entries of a record before it replicates the record, and appends the state machine's aborts to that record. All
// other replicas follow these aborts (PROTOCOL 5 R7).
import { entriesOf, Reader, readRun, RECORD_HEADER_BYTES, type Index, type Millis } from '@coppice/protocol'

/** The primary's decision that a command fails without changing the state. */
export interface Abort {
  readonly index: Index
  /** Defined by the state machine. */
  readonly bytes: Uint8Array
}

/** The methods by which a replica lets the primary abort commands of its state machine. */
export interface Supervision {
  /**
   * Notifies the state machine of whether the group's log format supports aborts. `index` is the entry that changes the
   * format. `index` is undefined when the state machine is first hosted, and before a snapshot is loaded.
   */
  enable(isEnabled: boolean, index?: Index): void
  /**
   * Called with a replicated record's aborts before its entries are applied, and with undefined afterwards. At all
   * other times the replica applies entries as the primary, and the machine may abort them.
   */
  replay(aborts: readonly Abort[] | undefined): void
  /** Returns the aborts that the machine has decided since the last call. */
  takeAborts(): readonly Abort[]
  /**
   * Announces that `apply` will be called with these arguments before anything reads the state. The machine may then
   * run several operations under one timer.
   */
  expect(index: Index, elapsedMs: Millis, buffer: Uint8Array, start: number, end: number): void
  /** Announces the length-prefixed queries of one request before they are read, and undefined afterwards. */
  expectQueries(queries: { readonly buffer: Uint8Array; readonly end: number } | undefined): void
}

/** Returns the aborts of a record, and the version switches in it. */
export function scanRecord(
  firstIndex: Index,
  record: Uint8Array,
): { aborts: Abort[]; switches: { index: Index; nameStart: number; nameEnd: number }[] } {
  const found: ReturnType<typeof scanRecord> = { aborts: [], switches: [] }
  const reader = new Reader(record, RECORD_HEADER_BYTES)
  for (let index = firstIndex; reader.at < reader.end;) {
    const run = readRun(reader)
    if (run.kind === 'abort') found.aborts.push({ index: run.index, bytes: record.subarray(run.start, run.end) })
    else if (run.kind === 'switch') found.switches.push({ index, nameStart: run.nameStart, nameEnd: run.nameEnd })
    index += entriesOf(run)
  }
  return found
}
