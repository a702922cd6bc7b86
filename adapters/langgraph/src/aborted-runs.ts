// Keeps an aborted run from overtaking the next one. When a run's signal is aborted, LangGraph returns to the caller at
// once, and goes on saving the steps that have finished. Two rules order those writes before the next run:
//
// 1. A read of a thread waits for the pending calls of its aborted runs.
// 2. An aborted run may not write once a later run has begun.
//
// LangGraph gives each run a signal of its own, and passes it with the run's reads and writes.
import timers from 'node:timers/promises'
import { CoppiceError } from '@coppice/vkv'
import { nameOf, remember, type Caller } from './fence.ts'
import type { Place } from './records.ts'

/** Taken before a test of the application can replace it with a fake timer. */
const { setImmediate: nextTurn } = timers

/** The pending calls for each thread. All savers share them, because an application may make one for each request. */
const pending = new Map<string, Map<Promise<unknown>, AbortSignal>>()

export class AbortedRuns {
  readonly #prefix: string
  /** The number of reads that have begun a run. */
  #count = 0
  /** For each run, the number of its latest read. */
  readonly #numbers = new WeakMap<AbortSignal, number>()
  /** For each namespace, the number of the latest run that began there without being aborted. */
  readonly #latest = new Map<string, number>()

  constructor(prefix: string) {
    this.#prefix = prefix
  }

  /** Resolves when the aborted runs of the thread have saved what they had finished. */
  async saved(thread: string): Promise<void> {
    for (;;) {
      // LangGraph makes a run's next call in the same turn of the event loop in which the previous one ends.
      await nextTurn()
      const calls = [...(pending.get(this.#prefix + thread) ?? [])].filter(([, signal]) => signal.aborted)
      if (calls.length === 0) return
      await Promise.allSettled(calls.map(([call]) => call))
    }
  }

  /** Runs a read that may begin a run. */
  async read<T>(caller: Caller, place: Place, read: () => Promise<T>): Promise<T> {
    const signal = caller.metadata && caller.signal
    const number = ++this.#count
    if (signal) this.#numbers.set(signal, number)
    await this.saved(place.thread)
    if (signal?.aborted === false)
      remember(this.#latest, nameOf(place), Math.max(number, this.#latest.get(nameOf(place)) ?? 0))
    return this.track(caller, place, read())
  }

  /** Makes the reads of the thread wait for `call`, if the caller is aborted before it ends. */
  async track<T>({ signal }: Caller, { thread }: Place, call: Promise<T>): Promise<T> {
    if (!signal) return call
    const name = this.#prefix + thread
    const calls = pending.getOrInsertComputed(name, () => new Map()).set(call, signal)
    try {
      return await call
    } finally {
      calls.delete(call)
      if (calls.size === 0) pending.delete(name)
    }
  }

  /** Throws ABORTED if the caller's run is aborted, and a later one has begun. */
  checkWrite({ signal }: Caller, place: Place): void {
    if (!signal?.aborted || (this.#latest.get(nameOf(place)) ?? 0) <= (this.#numbers.get(signal) ?? Infinity)) return
    const message = `thread ${JSON.stringify(place.thread)}: this run was aborted, and a later run has begun`
    throw new CoppiceError(message, { code: 'ABORTED', outcome: 'not-applied' })
  }
}
