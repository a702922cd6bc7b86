// Mutants of the queues, in the store and in the worker.
import { mutant, type Mutant } from './mutant.ts'

const JOBS = 'vkv/src/core/store/queues/jobs.ts'
const WORKERS = 'vkv/src/core/store/queues/workers.ts'
const DISPATCHER = 'vkv/src/core/store/queues/dispatcher.ts'
const LIMIT = 'vkv/src/core/store/queues/limit.ts'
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
  ofQueues('a claim ignores the delay', 'Q2', DISPATCHER, 'timeOf(next) > this.#jobs.now', 'next === undefined'),
  ofQueues(
    'a released job goes to the end of its queue',
    'Q2',
    JOBS,
    'job, this.#unclaimed(job, job.attempt - 1, job.place',
    'job, this.#unclaimed(job, job.attempt - 1, this.#place(0)',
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
  ofQueues('a cancelled job is not revoked', 'Q3', JOBS, 'this.#tell(CHANGE_JOB_REVOKED, name, running)', ''),
  ofQueues('a job has one attempt too many', 'Q4', JOBS, 'job.attempt >= attempts', 'job.attempt > attempts'),
  ofQueues(
    'a released job has used an attempt',
    'Q4',
    JOBS,
    'job, this.#unclaimed(job, job.attempt - 1,',
    'job, this.#unclaimed(job, job.attempt,',
  ),
  ofQueues(
    'a request that reports makes no claims',
    'Q5',
    WORKERS,
    'dispatcher.shareOf(queue, session, most)',
    'request.reports.length > 0 ? 0 : dispatcher.shareOf(queue, session, most)',
  ),
  ofQueues(
    'an enqueued job is not offered',
    'Q6',
    'vkv/src/core/native/job-steps.ts',
    'store.dispatcher.dispatch(queue)',
    '',
  ),
  ofQueues(
    'a delayed job wakes no worker',
    'Q6',
    DISPATCHER,
    'this.#expiries.add(index, at, EXPIRY_QUEUE, queue, 0, queue.length)',
    '',
  ),
  ofQueues(
    'an ended session keeps its jobs',
    'Q7',
    'vkv/src/core/store/expiry.ts',
    'bound += yield* state.workers.endSession(id, why === END_CLOSED)',
    '',
  ),
  ofQueues(
    'an aborted attempt completes its job',
    'Q7',
    ATTEMPT,
    'this.#abort?.signal.aborted === true && !this.isSettled',
    'false',
  ),
  ofQueues('ifAbsent replaces a job', 'Q1', JOBS, 'step.ifAbsent && old', 'false && old'),
  ofQueues('a replaced job loses its place', 'Q2', JOBS, 'keepsPlace ? old.place : ', ''),
  ofQueues('a refused completion completes its job', 'Q3', ATTEMPT, 'throw this.#completion.refusal.error', 'void 0'),
  ofQueues("a job's own attempts are ignored", 'Q4', JOBS, 'attempts: step.attempts', 'attempts: 0'),
  ofQueues('one worker takes a whole batch', 'Q6', WORKERS, 'dispatcher.shareOf(queue, session, most)', 'most'),
  ofQueues('a close uses an attempt', 'Q7', WORKERS, 'isClosed && jobs.isExtended', 'false'),
  ofQueues('a job starts beside the attempt that it has replaced', 'Q8', JOBS, '? BLOCKED :', '? PENDING :'),
  ofQueues(
    'jobs that have lost their workers run together',
    'Q9',
    JOBS,
    'error: retry.error, losses',
    'error: retry.error',
  ),
  ofQueues('an offer ignores the limit', 'Q10', DISPATCHER, 'Math.min(room, MAX_OFFERS)', 'MAX_OFFERS'),
  ofQueues('a claim ignores the limit', 'Q10', WORKERS, 'claimed < room ?', 'true ?'),
  ofQueues(
    'a claim counts towards the rate only once it has started',
    'Q10',
    LIMIT,
    'free -= count\n    return free',
    'free -= 0 * count\n    return free',
  ),
  ofQueues('an open rate wakes no worker', 'Q10', DISPATCHER, 'limit!.opensAt()', 'Infinity'),
  ofQueues(
    'a clear ignores the age',
    'Q11',
    'vkv/src/core/native/apply-queue.ts',
    'ageOf(job, now) >= minAgeMs',
    'true',
  ),
  ofQueues('a last attempt is reserved', 'Q13', DISPATCHER, ' && job.attempt + 1 < attemptsOf(job, worker)', ''),
  ofQueues('a job is reserved under a limit', 'Q13', DISPATCHER, 'limit === undefined && job', 'job'),
  ofQueues(
    'a job that may have killed its worker stays tentative',
    'Q13',
    JOBS,
    'Math.max(job.losses, 1)',
    'job.losses',
  ),
  ofQueues('a reserved job counts as started', 'Q13', WORKERS, 'claimed < wanted ? RUNNING : RESERVED', 'RUNNING'),
  ofQueues(
    'a worker waits for a reserve',
    'Q13',
    WORKERS,
    'name === undefined && claimed < wanted',
    'name === undefined',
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
