// The rows of a queue's workers, and the line in which they wait for jobs. The layout is in queue-rows.ts.
import { EMPTY_BYTES, Reader, Writer, type Index } from '@coppice/protocol'
import { ID_BYTES, writeOrdered } from '../../table/expiry-index.ts'
import { byteName } from '../../wire/byte-name.ts'
import { readPolicy, writePolicy, type RetryPolicy } from '../../wire/queues/work.ts'
import { WAITING, WORKER, type JobRecord, type QueueRows } from './queue-rows.ts'

export interface Worker {
  /** The index of the entry at which it began to wait, or 0. */
  readonly waitingAt: Index
  readonly policy: RetryPolicy
  /** Whether its requests have the extended form. */
  readonly isExtended: boolean
  readonly hasDefaultAttempts: boolean
}

/** The number of attempts that a job may have: the smallest that its producer or its worker has asked for. */
export function attemptsOf({ attempts }: JobRecord, { policy, hasDefaultAttempts }: Worker): number {
  if (attempts === 0) return policy.attempts
  return hasDefaultAttempts ? attempts : Math.min(attempts, policy.attempts)
}

export class WorkerRows {
  readonly #rows: QueueRows
  readonly #value = new Writer(128)

  constructor(rows: QueueRows) {
    this.#rows = rows
  }

  get(queue: Uint8Array, session: Index): Worker | undefined {
    const row = this.#rows.at(WORKER, EMPTY_BYTES, session, queue).get()
    if (row === undefined) return undefined
    const r = new Reader(row)
    const [waitingAt, policy, isExtended] = [r.u53(), readPolicy(r), r.at < r.end]
    return { waitingAt, policy, isExtended, hasDefaultAttempts: isExtended && r.u8() === 1 }
  }

  /** Undefined stands for no worker. */
  set(index: Index, queue: Uint8Array, session: Index, old: Worker | undefined, next: Worker | undefined): void {
    const id = new Uint8Array(ID_BYTES)
    writeOrdered(id, 0, session)
    if (old?.waitingAt) this.#rows.at(WAITING, queue, old.waitingAt, id).remove(index)
    if (next?.waitingAt) this.#rows.at(WAITING, queue, next.waitingAt, id).put(index)
    const row = this.#rows.at(WORKER, EMPTY_BYTES, session, queue)
    if (next === undefined) return row.remove(index)
    const w = this.#value
    w.reset()
    w.u53(next.waitingAt)
    writePolicy(w, next.policy)
    if (next.isExtended) w.u8(next.hasDefaultAttempts ? 1 : 0)
    row.put(index, w.view())
  }

  /** Yields the queues on which a session works. */
  queuesOf(session: Index): Iterable<Uint8Array> {
    return this.#rows.at(WORKER, EMPTY_BYTES, session).all()
  }

  /** Returns the queues that have workers, by their `byteName`. */
  count(): Map<string, { readonly queue: Uint8Array; readonly workers: number }> {
    const queues = new Map<string, { readonly queue: Uint8Array; readonly workers: number }>()
    for (const rest of this.#rows.at(WORKER, EMPTY_BYTES).all()) {
      const queue = rest.subarray(ID_BYTES)
      const name = byteName(queue)
      queues.set(name, { queue, workers: (queues.get(name)?.workers ?? 0) + 1 })
    }
    return queues
  }
}
