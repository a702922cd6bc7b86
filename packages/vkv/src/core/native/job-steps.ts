// Applies the steps of a transaction that concern jobs (PROTOCOL 9, rules Q1 and Q3).
import { readU53, sameBytes, type Index } from '@coppice/protocol'
import type { ChangeSink, Job } from '@coppice/replica'
import type { KeyStore } from '../store/key-store.ts'
import type { Jobs } from '../store/queues/jobs.ts'
import { DEAD } from '../store/queues/queue-rows.ts'
import { ascii } from '../wire/etcd/reserved-keys.ts'
import { readU16 } from '../wire/operation-parts.ts'
import {
  STEP_CANCEL,
  STEP_COMPLETE,
  STEP_ENQUEUE,
  STEP_PUT,
  STEP_RETRY,
  type StepCursor,
} from '../wire/operations/step-cursor.ts'
import type { ParsedTxn } from '../wire/operations/txn-operations.ts'
import { generatedId, hasFutureId, jobName, queueOf } from '../wire/queues/job-names.ts'

/** The size up to which a transaction that completes a job is accepted however full the store is. */
const SMALL_COMPLETION_BYTES = 1_024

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

/** The result of the current step: whether its job exists, or for a retry, whether it is dead. */
export function findsJob({ kind, keyStart, keyEnd }: StepCursor, b: Uint8Array, jobs: Jobs): boolean {
  if (kind === STEP_RETRY) return jobs.rows.job(b.subarray(keyStart, keyEnd))?.state === DEAD
  return jobs.payloads.find(b, keyStart, keyEnd) !== 0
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
  if (completed !== undefined) jobs.remove(completed, jobs.rows.job(completed)!)
  const queues: Uint8Array[] = []
  for (let position = 0; steps.nextOfAny(b); position++) {
    const { kind } = steps
    if (kind < STEP_ENQUEUE || kind === STEP_COMPLETE) continue
    const name = b.subarray(steps.keyStart, steps.keyEnd)
    const queue = queueOf(name)
    if (kind === STEP_ENQUEUE) {
      const named = name.length > queue.length + 1 ? name : jobName(queue, ascii(generatedId(index, position)))
      jobs.enqueue(named, steps.delayMs, b, steps.valueStart, steps.valueEnd)
    } else if (kind === STEP_CANCEL) jobs.cancel(name)
    else jobs.retry(name)
    if (queues.length === 0 || !sameBytes(queues.at(-1)!, queue)) queues.push(queue)
    yield
  }
  for (const queue of queues) {
    store.workers.dispatch(queue)
    yield
  }
}
