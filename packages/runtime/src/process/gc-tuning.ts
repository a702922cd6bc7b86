// Sizes the heap of a server. A quiet server keeps it small. Under heavy load that would mean several full collections a
// second, because V8 counts the short-lived byte arrays of every frame as heap growth, so the heap may then grow further.
// The heap may also grow while a fleet connects, because nearly all new objects then survive, and while the process
// is starved of CPU time. Its collections are then rare by the clock, although they halve its throughput.
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setFlagsFromString } from 'node:v8'
import { OVERLOAD_STALL_MS } from '@coppice/protocol'
import { clearTimeout, monotonicMs, setTimeout, type Timer } from './time/timers.ts'
import { cpuLoadListeners, type CpuLoad } from './cpu-load.ts'

interface Growth {
  /** The growth between two full collections, in percent of the live objects (20–30 MiB in a server). */
  readonly oldPercent: number
  /** The factor by which the young generation grows when many of its objects survive. */
  readonly youngFactor: number
}

const QUIET: Growth = { oldPercent: 50, youngFactor: 1 }
const BUSY: Growth = { oldPercent: 300, youngFactor: 2 }
const STREAMING: Growth = { oldPercent: 1_000, youngFactor: 2 }
const V8_DEFAULT: Growth = { oldPercent: 0, youngFactor: 2 }
/**
 * A process is busy for BUSY_FOR_MS after it has had this many full collections, new connections, or seconds with long
 * waits for a CPU within FREQUENT_MS.
 */
const FREQUENT = { collections: 4, connections: 500, waits: 3 }
const FREQUENT_MS = 5_000
const BUSY_FOR_MS = 60_000
/** Node publishes each accepted connection on this channel. */
const ACCEPTED = 'net.server.socket'

/** Sets the growth from the times of the last events of each kind. */
class GrowthPolicy {
  readonly #times = { collections: [] as number[], connections: [] as number[], waits: [] as number[] }
  /** Set while the process is busy. */
  timer: Timer | undefined

  record(kind: keyof typeof FREQUENT): void {
    const now = monotonicMs()
    const times = this.#times[kind]
    if (times.push(now) < FREQUENT[kind] || now - times.shift()! >= FREQUENT_MS) return
    if (this.timer === undefined) setGrowth(BUSY)
    clearTimeout(this.timer)
    // A collection sets the heap's next limit, so the growth must be small again before the next one.
    this.timer = setTimeout(() => {
      this.timer = undefined
      setGrowth(QUIET)
    }, BUSY_FOR_MS).unref()
  }
}

/** Tunes the garbage collector of the whole process. Call it only in a process that runs nothing but a server. */
export function tuneCollector(): void {
  const policy = new GrowthPolicy()
  // Only a full collection finalizes an object. An observer of `gc` events would also run after each minor one.
  const collections = new FinalizationRegistry<undefined>(() => {
    policy.record('collections')
    collections.register({}, undefined, policy)
  })
  collections.register({}, undefined, policy)
  const onConnection = (): void => policy.record('connections')
  subscribe(ACCEPTED, onConnection)
  const onCpuLoad = ({ waitMs }: CpuLoad): void => {
    if (waitMs >= OVERLOAD_STALL_MS) policy.record('waits')
  }
  cpuLoadListeners.add(onCpuLoad)
  setGrowth(QUIET)
  // The flags also apply to the heaps of worker threads, whose collections this thread does not see.
  process.once('worker', () => {
    collections.unregister(policy)
    unsubscribe(ACCEPTED, onConnection)
    cpuLoadListeners.delete(onCpuLoad)
    clearTimeout(policy.timer)
    setGrowth(BUSY)
  })
  resetAtExit()
}

/**
 * Tunes the collector of a command that passes gigabytes through a small heap. V8 would otherwise run a full collection
 * after every few megabytes, although minor ones free those buffers.
 */
export function tuneCollectorForStreaming(): void {
  setGrowth(STREAMING)
  resetAtExit()
}

/** The command saves its code cache at exit, and V8 rejects a cache that was saved under other flags than a start has. */
function resetAtExit(): void {
  process.prependOnceListener('exit', () => setGrowth(V8_DEFAULT))
}

function setGrowth({ oldPercent, youngFactor }: Growth): void {
  setFlagsFromString(`--heap-growing-percent=${oldPercent}`)
  setFlagsFromString(`--semi-space-growth-factor=${youngFactor}`)
}
