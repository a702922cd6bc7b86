// The attempts whose jobs were replaced or cancelled, but whose handlers may still run (vkv/14; PROTOCOL 9, rule Q8). Such an
// attempt can commit nothing. It keeps its id from starting again, and counts towards its queue's limit.
import { readU53, Writer, type Index } from '@coppice/protocol'
import { idOf, queueOf } from '../../wire/queues/job-names.ts'
import { FORMER, type CANCELLED, type QueueRows, type REPLACED } from './queue-rows.ts'

export interface FormerAttempt {
  readonly state: typeof REPLACED | typeof CANCELLED
  /** False for an offer that the worker may never have seen. */
  readonly isAccepted: boolean
  readonly session: Index
  readonly token: Index
}

export class FormerAttempts {
  readonly #rows: QueueRows

  constructor(rows: QueueRows) {
    this.#rows = rows
  }

  /** Whether any job of the queue has one. */
  areIn(queue: Uint8Array): boolean {
    return this.#rows.at(FORMER, queue).first() !== undefined
  }

  get(name: Uint8Array): FormerAttempt | undefined {
    const b = this.#rows.atName(FORMER, name).get()
    const state = b?.[0] as FormerAttempt['state']
    return b && { state, isAccepted: b[1] === 1, session: readU53(b, 2), token: readU53(b, 10) }
  }

  /** Undefined stands for no attempt. */
  set(index: Index, name: Uint8Array, old: FormerAttempt | undefined, next: FormerAttempt | undefined): void {
    const [rows, queue, id] = [this.#rows, queueOf(name), idOf(name)]
    if (old !== undefined) rows.at(old.state, queue, old.session, id).remove(index)
    if (next === undefined) return rows.atName(FORMER, name).remove(index)
    rows.at(next.state, queue, next.session, id).put(index)
    const w = new Writer(18)
    w.u8(next.state)
    w.u8(next.isAccepted ? 1 : 0)
    w.u53(next.session)
    w.u53(next.token)
    rows.atName(FORMER, name).put(index, w.view())
  }
}
