// Performs one operation of a workload on a store, and records its outcome.
import { GET, INSERT, READ_MODIFY_WRITE } from './mixes.ts'
import type { KindIndex } from './mixes.ts'
import type { Recorder } from './recorder.ts'
import type { Store } from './store.ts'
import type { Workload } from './workload.ts'

/** The state that all callers of a process share. */
export interface Bench {
  readonly workload: Workload
  readonly recorder: Recorder
  /** Callers are spread over these connections round-robin. */
  readonly stores: readonly Store[]
  readonly now: () => number
}

/** Starts the operation. Only a read-modify-write allocates a promise in addition to those of the store. */
export function perform(store: Store, kind: KindIndex, key: number): Promise<unknown> {
  if (kind === GET) return store.get(key)
  return kind === READ_MODIFY_WRITE ? readModifyWrite(store, key) : store.put(key)
}

/** Records the outcome of an operation, and returns its end time. */
export function settled(
  { workload, recorder, now }: Bench,
  kind: KindIndex,
  place: number,
  startedAt: number,
  answer: unknown,
): number {
  const endedAt = now()
  recorder.ended(kind, startedAt, endedAt)
  if (kind === GET && (answer === undefined || answer === null)) recorder.foundNothing(endedAt)
  if (kind === INSERT) workload.inserted(place)
  return endedAt
}

async function readModifyWrite(store: Store, key: number): Promise<unknown> {
  await store.get(key)
  return store.put(key)
}
