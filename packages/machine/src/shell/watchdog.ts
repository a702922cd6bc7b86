// The limits of user code that runs in the caller's process, as in an embedded cluster. V8 can terminate a script after
// a timeout, but it cannot limit the script's memory. Servers use a process of their own instead (see isolation/).
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { createContext, runInNewContext, Script } from 'node:vm'
import { positiveDuration, type Millis } from '@coppice/protocol'
import type { Budget, Overrun, Watchdog } from '../core/ports.ts'

const MiB = 1024 * 1024
/** The timeout counts elapsed time, so a task gets this much in addition to its limit, in case the host is busy. */
const STARVED_MS = 3_000
/**
 * The state may grow until live objects fill this share of the heap. The rest is for snapshots and running commands.
 */
const FULL_SHARE = 0.6

// Saved here, because the guard replaces `process.hrtime` with a function that throws while user code runs.
const { bigint: hrtime } = process.hrtime
const now = (): Millis => Number(hrtime()) / 1e6

let runner: { readonly script: Script; readonly context: { task?: (() => void) | undefined } } | undefined

function run(task: () => void, { limitMs, stage }: Budget): Overrun | undefined {
  const { script, context } = (runner ??= { script: new Script('task()'), context: createContext({}) })
  context.task = task
  try {
    script.runInContext(context, { timeout: Math.ceil(limitMs + STARVED_MS), displayErrors: false })
    return undefined
  } catch (error) {
    if ((error as { code?: unknown }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error
    return stage() === 'idle' ? undefined : 'time'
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

/** The parts of a watchdog that do not depend on how a task is stopped. */
export function commonWatchdog(): Omit<Watchdog, 'run'> {
  const setting = process.env['COPPICE_REPLAY_TIME_LIMIT']
  const legacyLimitMs = setting === undefined ? undefined : positiveDuration(setting)
  if (setting !== undefined && legacyLimitMs === undefined)
    throw new RangeError(`COPPICE_REPLAY_TIME_LIMIT must be a duration such as 30s, not ${JSON.stringify(setting)}`)
  return { now, isHeapFull, legacyLimitMs, overruns: new Map() }
}

export const newWatchdog = (): Watchdog => ({ ...commonWatchdog(), run })
