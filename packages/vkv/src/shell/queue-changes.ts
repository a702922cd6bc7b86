// The changes of queues and jobs that viewers of the dashboard request.
import type { BatchOutcome, QueueAction } from '@coppice/monitoring'
import { monotonicMs } from '@coppice/runtime'
import { HttpError } from '@coppice/runtime/server'
import type { Db } from '../client/db.ts'
import type { Queue } from '../client/queues/queue.ts'
import type { JobState } from '../core/wire/queues/job-names.ts'
import { jobIdIn, jobStateIn, numberIn, queueIn } from './parameters.ts'

/** A request for all jobs of a state is answered after about this many ms, so that the page can show its progress. */
const BATCH_MS = 2_000
const CHANGES_AT_ONCE = 100

type JobAction = 'retry' | 'cancel'

/** Returns a message for the viewer, or a `BatchOutcome` as JSON. */
export async function changeQueue(db: Db, given: Record<string, unknown>): Promise<string> {
  const queue = db.queue(queueIn(given, 'queue').toString())
  const action = given['action'] as QueueAction['action']
  switch (action) {
    case 'pause':
    case 'resume':
      await queue.changeLimit(action)
      return action === 'pause' ? 'Paused. Running jobs go on, and no others start.' : 'Resumed.'
    case 'retry':
    case 'cancel': {
      const state = jobStateIn(given)
      if (action === 'retry' && state !== 'dead') throw new HttpError(400, 'only a dead job can be retried')
      if ('id' in given) return changeOne(queue, action, state, jobIdIn(given).toString())
      const olderThan = numberIn(given, 'olderThanMs')
      const isClear = action === 'cancel' && state !== 'running'
      const steps = isClear ? queue.clearInBatches({ state, olderThan }) : changeEach(queue, action, state, olderThan)
      return JSON.stringify(await oneBatch(steps))
    }
    default:
      throw new HttpError(400, 'action must be pause, resume, retry or cancel')
  }
}

/** The viewer has decided for the job as the page showed it, which may be seconds ago. */
async function changeOne(queue: Queue, action: JobAction, state: JobState, id: string): Promise<string> {
  const present = (await queue.get(id))?.state
  if (present === state && (await queue[action](id))) return action === 'retry' ? 'Retried.' : 'Cancelled.'
  const change = present === undefined ? 'no longer exists' : `is no longer ${state}`
  throw new HttpError(409, `Nothing was changed, because the job ${change}.`)
}

/** Yields the number of changed jobs after each step. */
async function* changeEach(
  queue: Queue,
  action: JobAction,
  state: JobState,
  olderThanMs: number,
): AsyncGenerator<number> {
  const startedAt = monotonicMs()
  for (let isLast = false; !isLast;) {
    const minAgeMs = olderThanMs + (monotonicMs() - startedAt)
    const ids: string[] = []
    for await (const { id, ageMs } of queue.jobsWithoutData({ state })) {
      // Dead jobs are listed oldest first.
      if (ageMs < minAgeMs && state === 'dead') break
      if (ageMs >= minAgeMs && ids.push(id) === CHANGES_AT_ONCE) break
    }
    isLast = ids.length < CHANGES_AT_ONCE
    yield (await Promise.all(ids.map((id) => queue[action](id)))).filter(Boolean).length
  }
}

/** The next request begins at the start of the list again, so each one must get somewhere. */
async function oneBatch(steps: AsyncIterable<number>): Promise<BatchOutcome> {
  const endsAt = monotonicMs() + BATCH_MS
  let changed = 0
  for await (const count of steps) {
    changed += count
    if (changed > 0 && monotonicMs() >= endsAt) return { changed, more: true }
  }
  return { changed, more: false }
}
