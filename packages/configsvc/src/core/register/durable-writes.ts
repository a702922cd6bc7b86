// Holds back an acceptor's answer until its write, and every write before it, is durable.
import { assert } from '@coppice/protocol'
import type { Millis } from '@coppice/protocol'
import type { RegisterWrite } from '../io.ts'

interface Pending {
  readonly token: number
  readonly begunAt: Millis
  /**
   * Whether the write contains a Paxos promise. If such a write were lost, this server could forget which leader it has
   * promised to follow.
   */
  readonly isPromise: boolean
  readonly waiting: (() => void)[]
}

export class DurableWrites {
  /** Writes begun and not yet durable, oldest first. */
  readonly #pending: Pending[] = []
  #lastToken = 0
  readonly #begin: (token: number, writes: readonly RegisterWrite[]) => void
  readonly #measured: (tookMs: Millis) => void

  constructor(begin: (token: number, writes: readonly RegisterWrite[]) => void, measured: (tookMs: Millis) => void) {
    this.#begin = begin
    this.#measured = measured
  }

  /** Whether any write is not durable yet. */
  get busy(): boolean {
    return this.#pending.length > 0
  }

  /** Runs `then` when `writes`, and everything written before them, are durable. */
  after(now: Millis, writes: readonly RegisterWrite[], then: () => void): void {
    if (writes.length > 0) this.#write(now, writes, then)
    else runAfter(this.#pending.at(-1), then)
  }

  /**
   * Runs `then` when `writes` and all earlier promises are durable, without waiting for earlier accepted values. A
   * confirmation does not depend on accepted values (P4), so a disk that is busy writing the values of many groups does
   * not make the leader step down.
   */
  afterPromises(now: Millis, writes: readonly RegisterWrite[], then: () => void): void {
    if (writes.length > 0) this.#write(now, writes, then)
    else
      runAfter(
        this.#pending.findLast(({ isPromise }) => isPromise),
        then,
      )
  }

  #write(now: Millis, writes: readonly RegisterWrite[], then: () => void): void {
    const token = ++this.#lastToken
    const isPromise = writes.some(({ kind }) => kind === 'promised')
    this.#pending.push({ token, begunAt: now, isPromise, waiting: [then] })
    this.#begin(token, writes)
  }

  onWritten(now: Millis, token: number): void {
    const done = this.#pending.shift()
    assert(done?.token === token, `writes become durable in their order (got ${token})`)
    this.#measured(now - done.begunAt)
    for (const run of done.waiting) run()
  }
}

function runAfter(pending: Pending | undefined, then: () => void): void {
  if (pending === undefined) then()
  else pending.waiting.push(then)
}
