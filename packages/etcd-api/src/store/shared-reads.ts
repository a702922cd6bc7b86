// Makes one read for many callers that ask the same, as the watches of a fleet do when it reconnects. A caller never
// joins a read that has begun, so its result is as fresh as that of a read of its own.
import type { Clock } from '@coppice/protocol'

/**
 * While callers overlap, the next ones are collected for a time that grows with their number. A few callers hardly wait,
 * which matters because etcd's clients resume their watches one after another.
 */
const COLLECT_MS = { perCaller: 5, most: 100 }

type Caller<T> = (result: Promise<T>) => void

export class SharedReads<T> {
  readonly #clock: Clock
  /** For each key with a running or a scheduled read, the callers that wait for the next one. */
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
    const waiting = this.#waiting.get(key)!
    const callers = waiting.splice(0)
    if (callers.length === 0) return void this.#waiting.delete(key)
    const result = read().finally(() => {
      const count = callers.length + waiting.length
      if (count === 1) this.#waiting.delete(key)
      else this.#clock.after(Math.min(count * COLLECT_MS.perCaller, COLLECT_MS.most), () => this.#begin(key, read))
    })
    for (const resolve of callers) resolve(result)
  }
}
