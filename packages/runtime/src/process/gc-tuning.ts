// Sizes the heap of a server. A quiet server keeps it small. Under heavy load that would mean several full collections a
// second, because V8 counts the short-lived byte arrays of every frame as heap growth, so the heap may then grow further.
import { setFlagsFromString } from 'node:v8'
import { monotonicMs } from '../time/timers.js'

interface Growth {
  /** The growth between two full collections, in percent of the live objects (20–30 MiB in a server). */
  readonly oldPercent: number
  /** The factor by which the young generation grows, up to 32 MiB, when many of its objects survive. */
  readonly youngFactor: number
}

const QUIET: Growth = { oldPercent: 50, youngFactor: 1 }
const BUSY: Growth = { oldPercent: 300, youngFactor: 2 }
const V8_DEFAULT: Growth = { oldPercent: 0, youngFactor: 2 }
/** A process is busy for BUSY_FOR_MS after it has had this many full collections within FREQUENT_MS. */
const FREQUENT_COLLECTIONS = 4
const FREQUENT_MS = 5_000
const BUSY_FOR_MS = 60_000

/** Chooses the growth from the times of the full collections. */
class GrowthPolicy {
  #times: number[] = []
  #busyUntil = -Infinity

  afterCollection(now: number): Growth {
    this.#times = [...this.#times.filter((at) => now - at < FREQUENT_MS), now]
    if (this.#times.length >= FREQUENT_COLLECTIONS) this.#busyUntil = now + BUSY_FOR_MS
    return now < this.#busyUntil ? BUSY : QUIET
  }
}

/**
 * Tunes the garbage collector of the whole process. Call it only in a process that runs nothing but a server.
 * @internal
 */
export function tuneCollector(): void {
  const policy = new GrowthPolicy()
  // Only a full collection finalizes an object. An observer of `gc` events would also run after each minor one.
  const collections = new FinalizationRegistry<undefined>(() => {
    setGrowth(policy.afterCollection(monotonicMs()))
    collections.register({}, undefined, policy)
  })
  collections.register({}, undefined, policy)
  setGrowth(QUIET)
  // The flags also apply to the heaps of worker threads, whose collections this thread does not see.
  process.once('worker', () => {
    collections.unregister(policy)
    setGrowth(BUSY)
  })
  // The command saves its code cache at exit, and V8 rejects a cache that was saved under other flags than a start has.
  process.prependOnceListener('exit', () => setGrowth(V8_DEFAULT))
}

function setGrowth({ oldPercent, youngFactor }: Growth): void {
  setFlagsFromString(`--heap-growing-percent=${oldPercent}`)
  setFlagsFromString(`--semi-space-growth-factor=${youngFactor}`)
}
