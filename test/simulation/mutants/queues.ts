// Mutants of the queues, in the store and in the worker.
import { mutant, type Mutant } from './mutant.ts'

const JOBS = 'vkv/src/core/store/queues/jobs.ts'
const WORKERS = 'vkv/src/core/store/queues/workers.ts'
const ATTEMPT = 'vkv/src/client/queues/attempt.ts'
const ofQueues = (name: string, rule: string, file: string, find: string, replace: string): Mutant =>
  mutant(name, `PROTOCOL 9 ${rule}`, 'jobs-are-run', file, find, replace)

export const QUEUE_MUTANTS: readonly Mutant[] = [
  ofQueues(
    'a job takes an id that the store has yet to generate',
    'Q1',
    'vkv/src/core/native/apply-txn.ts',
    'txn.hasJobs && takesFutureId(',
    'false && takesFutureId(',
  ),
  ofQueues('a claim ignores the delay', 'Q2', WORKERS, 'readOrdered(next, 0) > now', 'false'),
  ofQueues(
    'a released job goes to the end of its queue',
    'Q2',
    JOBS,
    'job.attempt - 1, job.place',
    'job.attempt - 1, this.#place(0)',
  ),
  ofQueues(
    'a completion needs no claim',
    'Q3',
    JOBS,
    'isClaimed(job) && job.session === session && job.token === token',
    'true',
  ),
  ofQueues(
    'a claim in the failure branch completes its job',
    'Q3',
    'vkv/src/core/native/apply-txn.ts',
    'txn.completesJob &&',
    'txn.claimAt !== 0 &&',
  ),
  ofQueues('a cancelled job is not revoked', 'Q3', JOBS, 'this.#revoke(name, job)', ''),
  ofQueues('a job has one attempt too many', 'Q4', JOBS, 'job.attempt >= attempts', 'job.attempt > attempts'),
  ofQueues('a released job has used an attempt', 'Q4', JOBS, 'job.attempt - 1', 'job.attempt'),
  ofQueues(
    'a request that reports makes no claims',
    'Q5',
    WORKERS,
    'const isWaiting = this.#claim(',
    'const isWaiting = reports.length === 0 && this.#claim(',
  ),
  ofQueues(
    'an enqueued job is not offered',
    'Q6',
    'vkv/src/core/native/job-steps.ts',
    'store.workers.dispatch(queue)',
    '',
  ),
  ofQueues(
    'a delayed job wakes no worker',
    'Q6',
    WORKERS,
    'this.#expiries.add(index, at, EXPIRY_QUEUE, queue, 0, queue.length)',
    '',
  ),
  ofQueues(
    'an ended session keeps its jobs',
    'Q7',
    'vkv/src/core/store/expiry.ts',
    'bound += yield* state.workers.endSession(id)',
    '',
  ),
  ofQueues(
    'an aborted attempt completes its job',
    'Q7',
    ATTEMPT,
    'this.isAborted ? JOB_RELEASED : JOB_DONE',
    'JOB_DONE',
  ),
  mutant(
    'a snapshot has no jobs',
    'PROTOCOL 9 Q1',
    'jobs-in-value-files',
    'vkv/src/core/kv-state.ts',
    'return this.store.tables',
    'return this.store.etcdTables',
  ),
]
