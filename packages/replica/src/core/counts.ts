// A replica's call statistics. To keep them cheap, they are plain numbers that are updated once per frame or record;
// only one array element is updated per operation. The statistics are kept when the core is replaced.
import { Durations } from '@coppice/protocol'
import type { CallKind, CallOutcome, Index, RefusalReason, RefusedMessage, ReplicaToClient } from '@coppice/protocol'

const KIND_OF = { requests: 'write', skip: 'write', reads: 'read', register: 'register' } as const

/** The numbers of calls and operations, and their latencies, since the process started. */
export class Counts {
  /** Calls by kind and outcome. */
  readonly calls: Record<CallKind, Partial<Record<CallOutcome, number>>> = { write: {}, read: {}, register: {} }
  /** Admitted operations and queries, by their first byte. */
  readonly operations = new Float64Array(256)
  readonly queries = new Float64Array(256)
  /** The writes and reads that have arrived, and their bytes, by the serial number of their token. */
  readonly byToken = new Map<Index, { requests: number; bytes: number }>()
  /** Timer commands that have failed while this replica was the primary. */
  failedTimers = 0
  /** Holders that were kept past their own deadlines while this replica was the primary. */
  readonly postponedExpiries = { epoch: 0, stall: 0, stopping: 0, backlog: 0 }
  /** The bytes that the scrub and the repairs have verified. */
  scrubbedBytes = 0
  /** The repaired values of the state, blocks of the history, and other parts of the store. */
  readonly repairs = { value: 0, history: 0, store: 0 }
  /** The last known primary, and the number of times that it has changed. */
  readonly primary = { id: '', changes: 0 }
  /** The time from a record's first operation until all members have the record. */
  readonly writes = new Durations()
  readonly reads = new Durations()
  /** The time until a write to the log is durable. */
  readonly fsyncs = new Durations()

  sawPrimary(id = ''): void {
    if (id !== this.primary.id) this.primary.changes++
    this.primary.id = id
  }

  arrived(token: Index, requests: number, bytes: number): void {
    const known = this.byToken.get(token)
    if (known === undefined) return void this.byToken.set(token, { requests, bytes })
    known.requests += requests
    known.bytes += bytes
  }

  /** Counts calls that were answered or rejected with this outcome. */
  ended(kind: CallKind, outcome: CallOutcome, count: number): void {
    const of = this.calls[kind]
    of[outcome] = (of[outcome] ?? 0) + count
  }

  refused(of: RefusedMessage['of'], reason: RefusalReason, count: number): void {
    this.ended(KIND_OF[of], reason, count)
  }

  /** Counts a reply that is sent after waiting for its commit. */
  answered(message: ReplicaToClient): void {
    if (message.kind === 'replies') this.ended('write', 'ok', message.count)
    else if (message.kind === 'registered') this.ended('register', 'ok', 1)
  }
}
