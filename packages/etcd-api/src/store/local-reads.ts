// Passes a query straight to this process's replica, without a clerk and its link. The replica applies the same rules
// as for any client: its lease, the caller's token and the commit index. Whatever it refuses is left to the clerk.
import type { DirectCalls } from '@coppice/clerk/core'
import { copyRange, within, writeU32, type Epoch, type Index, type Ops } from '@coppice/protocol'
import type { GroupAccess } from '@coppice/replica/server'
import { monotonicMs } from '@coppice/runtime'
import { holdingTimers } from '@coppice/runtime/internal/helpers'
import type { CallerCredentials, Visit } from '@coppice/runtime/server'

/** A query without an immediate answer is executed twice, so the next ones are left to the clerk for this many ms. */
const PAUSE_MS = 20
/** If an answer takes longer, in ms, the clerk may find a faster replica. `readWaiting` then pauses. */
const SLOW = { answerMs: 1_000, pauseMs: 10_000 }
/** An answer follows its position in the request and its length. */
const ANSWER_HEAD_BYTES = 8

interface Answer extends Ops {
  /** The answer reflects every entry below this index. */
  readonly minIndex: Index
}

/** A refusal has no answer. */
type Settle = (answer?: Answer) => void

export class LocalReads {
  readonly #visit: Visit<'replica'>
  readonly #observed: NonNullable<DirectCalls['observed']>
  #readId = 0
  /** Takes the immediate answer to the query that is being sent. */
  #onImmediate: Settle | undefined
  /** The queries that wait for their answers, by their IDs. */
  readonly #waiting = new Map<number, Settle>()
  #pausedUntil = 0
  #slowUntil = 0

  /** `observed` belongs to the caller's clerk, so that a read never goes back behind one of that clerk's results. */
  constructor(
    access: Pick<GroupAccess, 'visit'>,
    who: CallerCredentials,
    observed: NonNullable<DirectCalls['observed']>,
  ) {
    this.#observed = observed
    this.#visit = access.visit(who, (m) => {
      if (m.kind === 'refused') this.#askerOf(m.firstId)?.()
      if (m.kind !== 'readReplies') return
      const settle = this.#askerOf(m.firstReadId)
      if (settle === undefined) return
      const { buffer, start, end } = m.replies
      observed.saw(m.epoch, m.minIndex)
      settle({ buffer, start: start + ANSWER_HEAD_BYTES, end, minIndex: m.minIndex })
    })
  }

  /** Returns the immediate answer to the one query in `ops`, or undefined if the clerk must ask. The replica may keep `ops`. */
  read(ops: Ops): Ops | undefined {
    if (this.#pausedUntil > 0 && monotonicMs() < this.#pausedUntil) return undefined
    const answer = this.#send(ops)?.answer
    this.#pausedUntil = answer === undefined ? monotonicMs() + PAUSE_MS : 0
    return answer
  }

  /** Like `read`, but waits for the disk and for commits. The caller may keep the answer, but must not change its values. */
  async readWaiting(query: Uint8Array): Promise<{ bytes: Uint8Array; minIndex: Index } | undefined> {
    if (monotonicMs() < this.#slowUntil) return undefined
    const immediate = this.#send(asOps(query, query.length))
    const answer = immediate === undefined ? await this.#awaitAnswer(this.#readId) : immediate.answer
    return answer && withBytes(answer)
  }

  /**
   * Returns an immediate answer from committed entries, which needs no lease and so may be out of date. The replica must
   * have entered `minEpoch`.
   */
  readCommitted(query: Uint8Array, minEpoch: Epoch): { bytes: Uint8Array; minIndex: Index } | undefined {
    const answer = this.#send(asOps(query, query.length), true, Math.max(minEpoch, this.#observed.minEpoch))?.answer
    return answer && withBytes(answer)
  }

  close(): void {
    this.#pausedUntil = Infinity
    this.#slowUntil = Infinity
    for (const settle of this.#waiting.values()) settle()
    this.#visit.close()
  }

  /** Returns undefined unless the replica replies at once. */
  #send(
    ops: Ops,
    stale = false,
    minEpoch = this.#observed.minEpoch,
  ): { readonly answer: Answer | undefined } | undefined {
    const { minIndex } = this.#observed
    let reply: { readonly answer: Answer | undefined } | undefined
    this.#readId++
    this.#onImmediate = (answer) => (reply = { answer })
    this.#visit.send({ kind: 'reads', firstReadId: this.#readId, minEpoch, minIndex, stale, count: 1, ops })
    this.#onImmediate = undefined
    return reply
  }

  async #awaitAnswer(id: number): Promise<Answer | undefined> {
    const answered = new Promise<Answer | undefined>((resolve) => this.#waiting.set(id, resolve))
    const answer = await within(holdingTimers, SLOW.answerMs, answered, (): undefined => {
      this.#slowUntil = monotonicMs() + SLOW.pauseMs
    })
    this.#waiting.delete(id)
    return answer
  }

  #askerOf(id: number): Settle | undefined {
    return (id === this.#readId ? this.#onImmediate : undefined) ?? this.#waiting.get(id)
  }
}

function withBytes({ buffer, start, end, minIndex }: Answer): { bytes: Uint8Array; minIndex: Index } {
  return { bytes: buffer.subarray(start, end), minIndex }
}

/** Copies a query of this length. */
export function asOps(query: Uint8Array, length: number): Ops {
  const buffer = new Uint8Array(4 + length)
  writeU32(buffer, 0, length)
  copyRange(query, 0, length, buffer, 4)
  return { buffer, start: 0, end: buffer.length }
}
