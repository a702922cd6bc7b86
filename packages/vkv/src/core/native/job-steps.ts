// Applies the steps of a transaction that concern jobs (PROTOCOL 9, rules Q1 and Q3).
import { readU53, sameBytes, type Index } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import type { Jobs } from '../store/queues/jobs.ts'
import { DEAD } from '../store/queues/queue-rows.ts'
import type { Table } from '../table/table.ts'
import { byteName } from '../wire/byte-name.ts'
import { ascii } from '../wire/etcd/reserved-keys.ts'
import { readU16 } from '../wire/operation-parts.ts'
import {
  STEP_CANCEL,
  STEP_COMPLETE,
  STEP_ENQUEUE,
  STEP_GET,
  STEP_PUT,
  STEP_RETRY,
  type StepCursor,
} from '../wire/operations/step-cursor.ts'
import type { ParsedTxn } from '../wire/operations/txn-operations.ts'
import { generatedId, hasFutureId, jobName, queueOf } from '../wire/queues/job-names.ts'
import { countedBytes } from '../wire/quotas.ts'
import { MAX_DIGITS } from './apply-increment.ts'

/** The size up to which a transaction that completes a job is accepted however full its quota is. */
const SMALL_COMPLETION_BYTES = 1_024
/** A lower bound on the memory of a job's record and of the row that orders it. */
const JOB_ROWS_BYTES = 150

/** Returns the name of the job on which the transaction has a claim. There must be one. */
export function claimedJob({ claimAt: at }: ParsedTxn, b: Uint8Array): Uint8Array {
  return b.subarray(at + 2, at + 2 + readU16(b, at))
}

/** Whether the transaction has a claim that has ended. */
export function hasLostJob(txn: ParsedTxn, b: Uint8Array, jobs: Jobs): boolean {
  if (txn.claimAt === 0) return false
  const name = claimedJob(txn, b)
  const at = txn.claimAt + 2 + name.length
  return jobs.held(name, readU53(b, at), readU53(b, at + 8)) === undefined
}

/**
 * Whether the transaction is small, completes a job and adds none, and writes nothing otherwise. Such transactions can
 * add only a bounded amount for each job that exists, and a queue must be able to empty.
 */
export function isSmallCompletion(txn: ParsedTxn, b: Uint8Array): boolean {
  if (!txn.completesJob || txn.bytes > SMALL_COMPLETION_BYTES || mayGrow(txn.stepsOf('failure'), b)) return false
  for (const steps = txn.stepsOf('success'); steps.nextOfAny(b);) if (steps.kind === STEP_ENQUEUE) return false
  return true
}

/** Whether the job that a small completion deletes takes at least as much space as the keys that it adds. */
export function freesWhatItAdds(txn: ParsedTxn, b: Uint8Array, { keys, jobs: { payloads } }: KeyStore): boolean {
  // A value in the value files frees no memory.
  const bytesOf = (table: Table, start: number, end: number): number => {
    const handle = table.find(b, start, end)
    if (handle === 0) return 0
    return countedBytes(end - start, table.referenceOf(handle) === undefined ? table.valueLengthOf(handle) : 0)
  }
  let free = JOB_ROWS_BYTES + bytesOf(payloads, txn.claimAt + 2, txn.claimAt + 2 + readU16(b, txn.claimAt))
  for (const steps = txn.stepsOf('success'); steps.next(b);) {
    const { kind, keyStart, keyEnd } = steps
    if (kind !== STEP_GET) free += bytesOf(keys, keyStart, keyEnd)
    const valueBytes = steps.by === undefined ? steps.valueEnd - steps.valueStart : MAX_DIGITS
    if (kind === STEP_PUT) free -= countedBytes(keyEnd - keyStart, valueBytes)
  }
  return free >= 0
}

/** Whether a branch puts a key or enqueues a job. */
export function mayGrow(steps: StepCursor, b: Uint8Array): boolean {
  while (steps.nextOfAny(b)) if (steps.kind === STEP_PUT || steps.kind === STEP_ENQUEUE) return true
  return false
}

/** Whether a branch enqueues a job under an id that the store has yet to generate. A later job would replace that one. */
export function takesFutureId(steps: StepCursor, b: Uint8Array, index: Index): boolean {
  while (steps.nextOfAny(b))
    if (steps.kind === STEP_ENQUEUE && hasFutureId(b, steps.keyStart, steps.keyEnd, index)) return true
  return false
}

/**
 * Returns the function that gives the result of each step on a job, in turn: whether its job existed before the transaction.
 * For a retry, that job must be dead. For `ifAbsent`, the result says whether the step finds its id taken.
 */
export function jobFinder(
  txn: ParsedTxn,
  isSuccess: boolean,
  b: Uint8Array,
  jobs: Jobs,
): (step: StepCursor) => boolean {
  /** The state in which the earlier steps leave an id. */
  const changed = txn.hasIfAbsent ? new Map<string, 'free' | 'taken'>() : undefined
  if (isSuccess && txn.completesJob) changed?.set(byteName(claimedJob(txn, b)), 'free')
  return ({ kind, keyStart, keyEnd, ifAbsent }) => {
    if (changed === undefined && kind !== STEP_RETRY) return jobs.payloads.find(b, keyStart, keyEnd) !== 0
    const name = b.subarray(keyStart, keyEnd)
    const state = jobs.rows.job(name)?.state
    const earlier = changed?.get(byteName(name))
    if (kind === STEP_CANCEL) changed?.set(byteName(name), 'free')
    else if (kind === STEP_ENQUEUE || (state === DEAD && earlier === undefined)) changed?.set(byteName(name), 'taken')
    if (kind === STEP_RETRY) return state === DEAD
    if (kind !== STEP_ENQUEUE || !ifAbsent) return state !== undefined
    return earlier === undefined ? state !== undefined && state !== DEAD : earlier === 'taken'
  }
}

/** Applies the steps on jobs in order. `completed` comes first, so that a job can enqueue its own id again. */
export function* writeJobs(
  steps: StepCursor,
  completed: Uint8Array | undefined,
  index: Index,
  b: Uint8Array,
  store: KeyStore,
  changes: ChangeSink,
): Job {
  const jobs = store.jobs.at(index, store.elapsedMs, changes)
  const queues: Uint8Array[] = []
  if (completed !== undefined) {
    const queue = queueOf(completed)
    jobs.complete(completed, jobs.rows.job(completed)!, jobs.counters.of(queue))
    if (jobs.isExtended) queues.push(queue)
  }
  for (let position = 0; steps.nextOfAny(b); position++) {
    const { kind } = steps
    if (kind < STEP_ENQUEUE || kind === STEP_COMPLETE) continue
    const name = b.subarray(steps.keyStart, steps.keyEnd)
    const queue = queueOf(name)
    if (kind === STEP_ENQUEUE) {
      const named = name.length > queue.length + 1 ? name : jobName(queue, ascii(generatedId(index, position)))
      jobs.enqueue(named, steps, b)
    } else if (kind === STEP_CANCEL) jobs.cancel(name)
    else jobs.retry(name)
    if (queues.length === 0 || !sameBytes(queues.at(-1)!, queue)) queues.push(queue)
    yield
  }
  for (const queue of queues) {
    store.dispatcher.dispatch(queue)
    yield
  }
}
