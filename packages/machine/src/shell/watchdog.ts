// Interrupts user code that runs too long or allocates too much.
//
// V8 can terminate a script after a timeout, but it cannot limit a script's memory, and it ends the process when the
// heap is full. A task therefore first gets a time slice that is too short to fill the heap. A task that does not
// finish in that slice is restarted while a second thread watches its memory (monitor.ts). Where that thread is not
// available, the heap's growth in one slice determines the length of the next slice.
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { createContext, runInNewContext, Script, type RunningScriptOptions } from 'node:vm'
import { positiveDuration, type Millis } from '@coppice/protocol'
import type { Budget, Overrun, Watchdog } from '../core/ports.js'
import { announceAllocations } from './allocations.js'
import { awaitInterruption, Monitor } from './monitor.js'

const MiB = 1024 * 1024
/**
 * The maximum memory of one task. Above this size, a growing array approaches the length at which V8 ends the process.
 */
const MAX_TASK_BYTES = 768 * MiB
/** An upper estimate of how fast JavaScript can fill the heap. */
const MAX_BYTES_PER_MS = 4 * MiB
const MIN_SLICE_MS = 5
/** Storing a command's changes may take this multiple of the time limit. */
const STORING_FACTOR = 4
/** A task that gets only a part of a CPU may exceed its time limit by this much. */
const STARVED_MS = 3_000
/**
 * Without the monitor thread, each time slice is at most this many times as long as the previous one, because a task
 * may allocate faster later on.
 */
const MAX_SLICE_GROWTH = 4
const MAX_ATTEMPTS = 12
/**
 * The state may grow until live objects fill this share of the heap. The rest is for snapshots and running commands.
 */
const FULL_SHARE = 0.6

// Saved here, because the guard replaces `process.hrtime` with a function that throws while user code runs.
const { bigint: hrtime } = process.hrtime
const now = (): Millis => Number(hrtime()) / 1e6

function cpuMs(): Millis {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

let runner: { readonly script: Script; readonly context: { task?: (() => void) | undefined } } | undefined

/** Returns false if the task was interrupted. */
function runScript(task: () => void, options: RunningScriptOptions): boolean {
  const { script, context } = (runner ??= { script: new Script('task()'), context: createContext({}) })
  context.task = task
  try {
    script.runInContext(context, options)
    return true
  } catch (error) {
    const { code } = error as { code?: unknown }
    if (code === 'ERR_SCRIPT_EXECUTION_TIMEOUT' || code === 'ERR_SCRIPT_EXECUTION_INTERRUPTED') return false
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

let monitor: Monitor | undefined
/** The memory limits of the running attempt. `isExceeded` is set if an allocation was refused. */
let allowance: { readonly maxUsedBytes: number; readonly bytes: number; isExceeded: boolean } | undefined

/**
 * Interrupts the running attempt if allocating `bytes` would exceed its limits. Throwing is not enough, because user
 * code could catch the exception.
 */
function reserve(bytes: number): void {
  const current = allowance!
  const fits = (used: number): boolean => used + bytes <= current.maxUsedBytes
  if (bytes <= current.bytes && (fits(usedBytes()) || fits(liveBytes()))) return
  current.isExceeded = true
  monitor?.interrupt()
  awaitInterruption()
}

function run(task: () => void, { limitMs, usesWholeHeap, stage }: Budget): Overrun | undefined {
  let limit = limitMs
  let sliceMs = 0
  let isWatched = false
  for (let attempt = 1; ; attempt++) {
    const { used_heap_size: used, total_heap_size: committed, external_memory: external } = getHeapStatistics()
    const free = Math.max(0, oldSpaceLimit() - used)
    const allowed = usesWholeHeap ? 0.75 * free : Math.min(MAX_TASK_BYTES, free / 2)
    const current = (allowance = { maxUsedBytes: used + 1.5 * allowed, bytes: allowed, isExceeded: false })
    sliceMs ||= Math.min(limit, Math.max(MIN_SLICE_MS, allowed / MAX_BYTES_PER_MS))
    const cpuBefore = cpuMs()
    let overrun: Overrun | undefined
    try {
      if (isWatched) {
        // The monitor sees only the growth of the process. Lower its limit, because the task can first fill free pages
        // that the heap already owns.
        const bytes = Math.max(allowed / 2, allowed - (committed - used))
        // An entry before log format 5 (`usesWholeHeap`) was already acknowledged to its client. It therefore gets its
        // full CPU time, however long that takes on a busy host.
        const limits = { bytes, ms: limit, maxMs: usesWholeHeap ? Infinity : limit + STARVED_MS }
        overrun = monitor!.run(task, limits, (watched) =>
          runScript(watched, { breakOnSigint: true, displayErrors: false }),
        )
      } else if (!runScript(task, { timeout: Math.ceil(sliceMs), displayErrors: false })) overrun = 'time'
    } finally {
      allowance = undefined
    }
    if (overrun === undefined || stage() === 'idle') return undefined
    const spentMs = cpuMs() - cpuBefore
    const after = getHeapStatistics()
    const grown = after.used_heap_size - used + Math.max(0, after.external_memory - external)
    const isLast = attempt === MAX_ATTEMPTS
    if (overrun === 'memory' || current.isExceeded || grown > 0.7 * allowed) {
      // The memory limit may have been low only because the heap was full of garbage. Try again if collecting the
      // garbage frees enough memory.
      if (isLast || allowed === MAX_TASK_BYTES || oldSpaceLimit() - liveBytes() < 1.25 * free) return 'memory'
      continue
    }
    if (isLast) return 'time'
    if (isWatched || (sliceMs >= limit && (spentMs >= limit / 2 || sliceMs >= limit + STARVED_MS))) {
      if (stage() !== 'storing' || limit > limitMs) return 'time'
      limit *= STORING_FACTOR
    }
    // Collect this attempt's garbage, so that it does not reduce the memory limit of the next attempt.
    if (grown > free / 8) liveBytes()
    isWatched = (monitor ??= new Monitor()).isReady
    const safeMs = (allowed / Math.max(grown, 1)) * Math.max(1, Math.min(spentMs, sliceMs))
    sliceMs = Math.min(safeMs, MAX_SLICE_GROWTH * sliceMs, sliceMs < limit ? limit : limit + STARVED_MS)
  }
}

/** The result of the last forced collection, which is too slow to repeat for every command. */
let measured = { live: 0, validUntil: 0 }

function isHeapFull(): boolean {
  const fullAt = FULL_SHARE * oldSpaceLimit()
  const used = usedBytes()
  if (used < fullAt) return false
  const wasFull = measured.live >= fullAt
  // Measuring the live heap needs a garbage collection, which pauses the process. Unless the heap was full at the last
  // measurement, measure only when the used size exceeds the threshold by a quarter.
  if (wasFull ? now() < measured.validUntil : used < 1.25 * fullAt) return wasFull
  const begun = now()
  const live = liveBytes()
  measured = { live, validUntil: now() + 20 * (now() - begun) }
  return live >= fullAt
}

let announces = false

export function newWatchdog(): Watchdog {
  if (!announces) announceAllocations(() => allowance !== undefined, reserve)
  announces = true
  const setting = process.env['COPPICE_REPLAY_TIME_LIMIT']
  const legacyLimitMs = setting === undefined ? undefined : positiveDuration(setting)
  if (setting !== undefined && legacyLimitMs === undefined)
    throw new RangeError(`COPPICE_REPLAY_TIME_LIMIT must be a duration such as 30s, not ${JSON.stringify(setting)}`)
  return { run, now, isHeapFull, legacyLimitMs, overruns: new Map() }
}
