// Makes one read for many callers that ask the same, as the watches of a fleet do when it reconnects. A caller never
// joins a read that has begun, so its result is as fresh as that of a read of its own.
import type { Clock } from '@coppice/protocol'

/** After a read has begun, the callers of the next one are collected for a time that grows with their number. */
const COLLECT_MS = { perCaller: 10, most: 100 }

type Caller<T> = (result: Promise<T>) => void

export class SharedReads<T> {
  readonly #clock: Clock
  /** For each key that was read lately, the callers that wait for the next read. */
  readonly #waiting = new Map<string, Caller<T>[]>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** All `read` functions that are passed with one key must be equivalent. */
  read(key: string, read: () => Promise<T>): Promise<T> {
    return new Promise((resolve) => {
      const waiting = this.#waiting.get(key)
      if (waiting !== undefined) return void waiting.push(resolve)
      this.#waiting.set(key, [resolve])
      void Promise.resolve().then(() => this.#begin(key, read))
    })
  }

  #begin(key: string, read: () => Promise<T>): void {
    const callers = this.#waiting.get(key)!.splice(0)
    if (callers.length === 0) return void this.#waiting.delete(key)
    this.#clock.after(Math.min(callers.length * COLLECT_MS.perCaller, COLLECT_MS.most), () => this.#begin(key, read))
    const result = read()
    for (const resolve of callers) resolve(result)
  }
}
