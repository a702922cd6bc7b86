// Watches a long task from a second thread, and interrupts the task when it has used too much memory or time.
//
// SIGINT is the only way for another thread to interrupt a script and let the process continue. Node.js intercepts the
// signal while a script runs with `breakOnSigint`. The two threads coordinate through shared memory, so that the signal
// is sent only while such a script is running.
import { isMainThread, Worker } from 'node:worker_threads'
import type { Millis } from '@coppice/protocol'
import type { Overrun } from '../core/ports.js'

/** The limits of one run. */
export interface Limits {
  /** The maximum growth of the process's resident memory, in bytes. */
  readonly bytes: number
  /** The task is interrupted once both its elapsed time and its CPU time have reached this limit. */
  readonly ms: Millis
  /** The task is interrupted after this time even if it has had little CPU time. Pauses of the process do not count. */
  readonly maxMs: Millis
}

const STATE = { starting: 0, idle: 1, running: 2, time: 3, memory: 4 }
const START_TIMEOUT_MS = 5_000

/** The thread's program is a string, so that it survives bundling. */
const PROGRAM = `
const { state, limits, STATE } = require('node:worker_threads').workerData
const POLL_MS = 2
const PAUSE_MS = 200
const cpuMs = ({ user, system } = process.cpuUsage()) => (user + system) / 1000

function watch() {
  const run = Atomics.load(state, 1)
  const cpuBefore = cpuMs()
  let lowest = Infinity
  for (let ms = 0, before = performance.now(); Atomics.wait(state, 0, STATE.running, POLL_MS) === 'timed-out'; ) {
    if (Atomics.load(state, 1) !== run) return
    const [maxBytes, limitMs, maxMs] = limits
    const now = performance.now()
    ms += Math.min(now - before, PAUSE_MS)
    before = now
    let bytes = lowest
    try {
      bytes = process.memoryUsage.rss()
    } catch {
      // The process has no free file descriptor. The time limits still apply.
    }
    lowest = Math.min(lowest, bytes)
    const isLate = ms >= maxMs || (ms >= limitMs && cpuMs() - cpuBefore >= limitMs)
    const verdict = bytes - lowest > maxBytes ? STATE.memory : isLate ? STATE.time : undefined
    if (verdict !== undefined && Atomics.compareExchange(state, 0, STATE.running, verdict) === STATE.running)
      return process.kill(process.pid, 'SIGINT')
  }
}

Atomics.store(state, 0, STATE.idle)
Atomics.notify(state, 0)
for (;;) {
  const seen = Atomics.load(state, 0)
  if (seen === STATE.running) watch()
  else Atomics.wait(state, 0, seen)
}`

/** Blocks the thread until the running script is terminated. */
export function awaitInterruption(): never {
  for (const never = new Int32Array(new SharedArrayBuffer(4)); ;) Atomics.wait(never, 0, 0)
}

export class Monitor {
  /**
   * Two integers that both threads share: the current value of STATE, and a counter that identifies the current run.
   */
  readonly #state = new Int32Array(new SharedArrayBuffer(8))
  readonly #limits = new Float64Array(new SharedArrayBuffer(24))

  /** Starts the thread where signals can be used: on the main thread of Node.js, except on Windows. */
  constructor() {
    const { platform, versions, permission } = process as typeof process & { permission?: unknown }
    if (!isMainThread || platform === 'win32' || 'bun' in versions || 'deno' in versions || permission) return
    const workerData = { state: this.#state, limits: this.#limits, STATE }
    new Worker(PROGRAM, { eval: true, execArgv: [], env: {}, workerData })
      .on('error', (error) => process.emitWarning(`the thread that watches long commands failed: ${String(error)}`))
      .unref()
    Atomics.wait(this.#state, 0, STATE.starting, START_TIMEOUT_MS)
  }

  get isReady(): boolean {
    return Atomics.load(this.#state, 0) === STATE.idle
  }

  /**
   * Runs `task` while the second thread watches it, and returns the limit that it exceeded, if any. `runScript` must
   * call its argument in a script with `breakOnSigint`, and return false if the script was interrupted.
   */
  run(task: () => void, limits: Limits, runScript: (task: () => void) => boolean): Overrun | undefined {
    const state = this.#state
    this.#limits.set([limits.bytes, limits.ms, limits.maxMs])
    Atomics.add(state, 1, 1)
    const hasFinished = runScript(() => {
      Atomics.store(state, 0, STATE.running)
      Atomics.notify(state, 0)
      try {
        task()
      } finally {
        // If the monitor thread has already decided to interrupt the task, wait for its SIGINT, which must arrive while
        // the script is still running.
        if (Atomics.compareExchange(state, 0, STATE.running, STATE.idle) !== STATE.running) awaitInterruption()
      }
    })
    if (hasFinished) return undefined
    const verdict = Atomics.exchange(state, 0, STATE.idle)
    if (verdict === STATE.time) return 'time'
    if (verdict === STATE.memory) return 'memory'
    // The monitor thread did not send this SIGINT, so it is meant for the process. Raise it again.
    process.kill(process.pid, 'SIGINT')
    return 'time'
  }

  /** Makes the thread interrupt the current run at once. */
  interrupt(): void {
    this.#limits[2] = 0
  }
}
