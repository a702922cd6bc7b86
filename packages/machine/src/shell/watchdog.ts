// Interrupts user code that runs too long or allocates too much.
//
// V8 can terminate a script after a timeout, but it cannot limit a script's memory, and it ends the process when the
// heap is full. So a task first gets a time slice in which it cannot fill the heap. If it does not finish, the heap's
// growth shows how long it can safely run, and it is started again with that time.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { createContext, runInNewContext, Script } from 'node:vm'
import { positiveDuration, type Millis } from '@coppice/protocol'
import type { Budget, Overrun, Watchdog } from '../core/ports.js'

const MiB = 1024 * 1024
/** Above this, a growing array approaches the length at which V8 ends the process. */
const MAX_TASK_BYTES = 768 * MiB
/** An upper estimate of how fast JavaScript can fill the heap. */
const MAX_BYTES_PER_MS = 4 * MiB
const MIN_SLICE_MS = 5
/** Storing a command's changes may take this multiple of the time limit. */
const STORING_FACTOR = 4
/** If a task got less than half a CPU, it is retried up to twice, each time for this many times longer. */
const STARVED_FACTOR = 3
const MAX_ATTEMPTS = 8
/** The state may grow until this share of the heap is live. The rest is for snapshots and running commands. */
const FULL_SHARE = 0.6
const DEFAULT_LEGACY_LIMIT_MS = 10_000

// The guard replaces these functions while user code runs.
const { bigint: hrtime } = process.hrtime
const now = (): Millis => Number(hrtime()) / 1e6

function cpuMs(): Millis {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

let runner: { readonly script: Script; readonly context: { task?: (() => void) | undefined } } | undefined

/** Returns false if the task was interrupted. */
function runFor(ms: Millis, task: () => void): boolean {
  const { script, context } = (runner ??= { script: new Script('task()'), context: createContext({}) })
  context.task = task
  try {
    script.runInContext(context, { timeout: Math.ceil(ms), displayErrors: false })
    return true
  } catch (error) {
    if ((error as { code?: unknown }).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return false
    throw error
  } finally {
    context.task = undefined
  }
}

let heapLimit: number | undefined

/** The limit that V8 reports includes the young generation, which cannot hold the state. */
function oldSpaceLimit(): number {
  if (heapLimit !== undefined) return heapLimit
  const flags = `${process.env['NODE_OPTIONS'] ?? ''} ${process.execArgv.join(' ')}`
  const megabytes = [...flags.matchAll(/--max[-_]old[-_]space[-_]size[= ](\d+)/g)].at(-1)?.[1]
  return (heapLimit = Math.min(getHeapStatistics().heap_size_limit, Number(megabytes ?? Infinity) * MiB))
}

const usedBytes = (): number => getHeapStatistics().used_heap_size

let collect: (() => void) | undefined

/** Collects garbage and returns the size of the live heap. */
function liveBytes(): number {
  if (collect === undefined) {
    setFlagsFromString('--expose-gc')
    collect = runInNewContext('gc') as () => void
  }
  collect()
  return usedBytes()
}

function run(task: () => void, { limitMs, usesWholeHeap, stage }: Budget): Overrun | undefined {
  let limit = limitMs
  let stretch = 1
  let bytesPerMs = MAX_BYTES_PER_MS
  for (let attempt = 1; ; attempt++) {
    const used = usedBytes()
    const free = Math.max(0, oldSpaceLimit() - used)
    const allowed = usesWholeHeap ? 0.75 * free : Math.min(MAX_TASK_BYTES, free / 2)
    const sliceMs = Math.min(limit, Math.max(MIN_SLICE_MS, allowed / bytesPerMs))
    const cpuBefore = cpuMs()
    if (runFor(sliceMs * stretch, task) || stage() === 'idle') return undefined
    const spentMs = cpuMs() - cpuBefore
    const grown = usedBytes() - used
    const isLast = attempt === MAX_ATTEMPTS
    if (grown > 0.7 * allowed) {
      // The allowance may have been small only because the heap was full of garbage.
      if (isLast || allowed === MAX_TASK_BYTES || oldSpaceLimit() - liveBytes() < 1.25 * free) return 'memory'
      continue
    }
    if (isLast) return sliceMs < limit ? 'memory' : 'time'
    if (sliceMs < limit) bytesPerMs = Math.max(grown, 1) / Math.max(1, Math.min(spentMs, sliceMs * stretch))
    else if (stage() === 'storing' && limit === limitMs) limit *= STORING_FACTOR
    else if (spentMs < limit / 2 && stretch < STARVED_FACTOR ** 2) stretch *= STARVED_FACTOR
    else return 'time'
    // The next attempt must not mistake the garbage of this one for a lack of room.
    if (grown > free / 8) liveBytes()
  }
}

/** The result of the last forced collection, which is too slow to repeat for every command. */
let measured = { live: 0, validUntil: 0 }

function isHeapFull(): boolean {
  const fullAt = FULL_SHARE * oldSpaceLimit()
  const used = usedBytes()
  if (used < fullAt) return false
  const wasFull = measured.live >= fullAt
  // The heap may exceed the threshold by a quarter before the garbage in it is worth a pause to find out.
  if (wasFull ? now() < measured.validUntil : used < 1.25 * fullAt) return wasFull
  const begun = now()
  const live = liveBytes()
  measured = { live, validUntil: now() + 20 * (now() - begun) }
  return live >= fullAt
}

export function newWatchdog(): Watchdog {
  const setting = process.env['COPPICE_REPLAY_TIME_LIMIT']
  const legacyLimitMs = setting === undefined ? DEFAULT_LEGACY_LIMIT_MS : positiveDuration(setting)
  if (legacyLimitMs === undefined)
    throw new RangeError(`COPPICE_REPLAY_TIME_LIMIT must be a duration such as 30s, not ${JSON.stringify(setting)}`)
  return { run, now, isHeapFull, legacyLimitMs, overruns: new Map() }
}
