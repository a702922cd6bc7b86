// Applies the operations that concern a whole queue (PROTOCOL 9, rules Q10 and Q11).
import { readU53, type Index, type Writer } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import { ageOf, jobsIn } from '../store/queues/job-lists.ts'
import { Limit } from '../store/queues/limit.ts'
import { queuesIn } from '../store/queues/read-queues.ts'
import { readOrdered } from '../table/expiry-index.ts'
import type { ParsedOperation } from '../wire/operations/operations.ts'
import { decodeClear, decodeLimit, queueOfOperation } from '../wire/queues/queue-operations.ts'

/** One entry visits at most this many jobs, so that other requests come between the entries of a long clear. */
const CLEARED_PER_ENTRY = 1_000

export function applyLimit(
  op: ParsedOperation,
  index: Index,
  b: Uint8Array,
  { jobs, dispatcher, elapsedMs }: KeyStore,
  out: Writer,
  changes: ChangeSink,
): void {
  const { queue, change } = decodeLimit(b, op.keyStart)
  const old = Limit.of(jobs.at(index, elapsedMs, changes).rows, queue)
  const limit = old ?? new Limit(jobs.rows, queue)
  limit.change(change, elapsedMs)
  limit.save(index)
  dispatcher.dispatch(queue)
  out.u8(old === undefined ? 0 : 1)
}

/** Whether the operation's queue has jobs, workers or a limit. */
export function isOfKnownQueue(op: ParsedOperation, b: Uint8Array, { jobs, elapsedMs }: KeyStore): boolean {
  return queuesIn(jobs, elapsedMs, queueOfOperation(b, op.keyStart), true).next().done !== true
}

export function applyClear(
  op: ParsedOperation,
  index: Index,
  b: Uint8Array,
  { jobs, dispatcher, elapsedMs: now }: KeyStore,
  out: Writer,
  changes: ChangeSink,
): Job {
  const { queue, state, minAgeMs, cursor } = decodeClear(b, op.keyStart)
  const begunAt = cursor.length === 0 ? now : readU53(cursor, 0)
  const { rows } = jobs.at(index, now, changes)
  return (function* () {
    let [visited, deleted] = [0, 0]
    let last: Uint8Array | undefined
    for (const listed of jobsIn(rows, queue, state, cursor.subarray(8), now)) {
      // All later jobs have become ready, or have died, even later.
      if (state !== 'delayed' && readOrdered(listed.cursor, 0) > Math.min(begunAt, now - minAgeMs)) break
      const job = rows.job(listed.name)!
      if (ageOf(job, now) >= minAgeMs && (job.since ?? 0) <= begunAt) {
        jobs.remove(listed.name, job)
        deleted++
      }
      if (++visited === CLEARED_PER_ENTRY) last = listed.cursor
      if (last !== undefined) break
      yield
    }
    dispatcher.dispatch(queue)
    out.u32(deleted)
    if (last === undefined) return
    out.u53(begunAt)
    out.raw(last)
  })()
}
