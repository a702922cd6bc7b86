// The jobs of a queue as users know them: by state, in their order, and with their ages.
import { EMPTY_BYTES, type Millis } from '@coppice/protocol'
import { ID_BYTES, readOrdered, writeOrdered } from '../../table/expiry-index.ts'
import { compareKeys } from '../../wire/etcd/model.ts'
import { jobName, type JobState } from '../../wire/queues/job-names.ts'
import { CLAIMED, DEAD, isClaimed, PLACE_BYTES, UNCLAIMED } from './queue-rows.ts'
import type { JobRecord, QueueRows } from './queue-rows.ts'

export interface ListedJob {
  readonly name: Uint8Array
  /** A list that begins at this cursor has the jobs behind this one. */
  readonly cursor: Uint8Array
}

export function stateOf(job: JobRecord, now: Millis): JobState {
  if (isClaimed(job)) return 'running'
  if (job.state === DEAD) return 'dead'
  return readOrdered(job.place, 0) <= now ? 'ready' : 'delayed'
}

/** The time that the job has spent in its state. Before vkv/14, only ready and dead jobs have a known age. */
export function ageOf(job: JobRecord, now: Millis): Millis {
  const state = stateOf(job, now)
  if (state === 'running' || state === 'delayed') return now - (job.since ?? now)
  return now - Math.max(job.since ?? 0, readOrdered(job.place, 0))
}

/** Yields the jobs behind `cursor`: running ones by worker and id, and the others by their places. They may be removed meanwhile. */
export function* jobsIn(
  rows: QueueRows,
  queue: Uint8Array,
  state: JobState,
  cursor: Uint8Array,
  now: Millis,
): Generator<ListedJob> {
  let from = cursor.length === 0 ? EMPTY_BYTES : Uint8Array.of(...cursor, 0)
  if (state === 'delayed') {
    const firstDelayed = new Uint8Array(ID_BYTES)
    writeOrdered(firstDelayed, 0, now + 1)
    if (compareKeys(from, firstDelayed) < 0) from = firstDelayed
  }
  const kinds = state === 'running' ? CLAIMED : state === 'dead' ? [DEAD] : UNCLAIMED
  for (const rest of merged(kinds.map((kind) => rows.at(kind, queue).all(from)))) {
    if (state === 'ready' && readOrdered(rest, 0) > now) return
    yield { name: jobName(queue, rest, state === 'running' ? ID_BYTES : PLACE_BYTES), cursor: rest }
  }
}

/** Yields the items of sorted lists in byte order, and an item that several have only once. */
export function* merged(lists: readonly Iterable<Uint8Array>[]): Generator<Uint8Array> {
  const iterators = lists.map((list): Iterator<Uint8Array, undefined> => list[Symbol.iterator]())
  const heads = iterators.map((iterator) => iterator.next().value)
  for (;;) {
    let least: Uint8Array | undefined
    for (const head of heads)
      if (head !== undefined && (least === undefined || compareKeys(head, least) < 0)) least = head
    if (least === undefined) return
    yield least
    for (const [i, head] of heads.entries())
      if (head !== undefined && compareKeys(head, least) === 0) heads[i] = iterators[i]!.next().value
  }
}
