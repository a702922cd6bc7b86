// Enforces the limits in the machine's process. A second thread watches the running task. If the task exceeds a limit,
// the thread names it to the replica and ends the process, which also stops a built-in operation that V8 cannot
// interrupt. No code ever runs in a realm in which other code was cut off.
import { getHeapStatistics } from 'node:v8'
import { Worker } from 'node:worker_threads'
import type { Index, Millis } from '@coppice/protocol'
import type { Overrun, Watchdog } from '../../core/ports.ts'
import { commonWatchdog } from '../watchdog.ts'
import type { FatalCalls } from './fatal-calls.ts'
import { CHANNEL_FD, NO_BODY, type Channel, type Request } from './frames.ts'

/** The memory that one task may add to the process. V8's own limit misses buffers and single large objects. */
const MAX_TASK_BYTES = Math.min(768 * 1024 * 1024, getHeapStatistics().heap_size_limit)
/** The share of the host's free memory that a task may take. The server needs the rest to store the task's changes. */
const FREE_SHARE = 1 / 2
/** The process can grow by this much for short-lived objects alone. */
const MIN_TASK_BYTES = 64 * 1024 * 1024
/** Storing a command's changes may take this multiple of the time limit. */
const STORING_FACTOR = 4
/** The value of the task counter once the thread has decided to end the process. */
const CONDEMNED = -1

/** The thread's program. It is a string, so that the thread loads no modules. */
const PROGRAM = `
const { cells, task, fd, CONDEMNED } = require('node:worker_threads').workerData
const POLL_MS = 20
const cpuMs = ({ user, system } = process.cpuUsage()) => (user + system) / 1000
const parent = process.ppid
const die = () => process.kill(process.pid, 'SIGKILL')

function rss() {
  try {
    return process.memoryUsage.rss()
  } catch {
    // The process has no free file descriptor. The other limits still apply.
    return NaN
  }
}

function watch(count) {
  const begun = { cpu: cpuMs(), wall: performance.now(), rss: rss(), phase: task[4] }
  let progress = { cpu: begun.cpu, polls: 0 }
  while (Atomics.wait(cells, 1, 0, POLL_MS) && Atomics.load(cells, 0) === count) {
    if (process.ppid !== parent) die()
    const [index, part, limitMs, maxBytes, phase] = task
    const cpu = cpuMs()
    if (phase !== begun.phase || phase % 2 === 1) Object.assign(begun, { cpu, wall: performance.now(), phase })
    // A task that is blocked uses no CPU time. Polls are counted instead of time, so that a pause does not count.
    if (cpu - progress.cpu > 200 + progress.polls / 2) progress = { cpu, polls: 0 }
    const isBlocked = ++progress.polls * POLL_MS > Math.max(limitMs, 20000)
    // The garbage collector's threads can make the CPU time exceed the elapsed time.
    const isLate = isBlocked || Math.min(cpu - begun.cpu, performance.now() - begun.wall) > limitMs
    const overrun = rss() - begun.rss > maxBytes ? 'memory' : isLate ? 'time' : undefined
    if (overrun === undefined || Atomics.compareExchange(cells, 0, count, CONDEMNED) !== count) continue
    const frame = Buffer.from('\\0'.repeat(8) + JSON.stringify({ index, part, overrun }))
    frame.writeUInt32LE(frame.length - 8)
    try {
      require('node:fs').writeSync(fd, frame)
    } finally {
      die()
    }
  }
}

Atomics.store(cells, 2, 1)
Atomics.notify(cells, 2)
for (;;) {
  const count = Atomics.load(cells, 0)
  Atomics.wait(cells, 1, 0, POLL_MS)
  if (count % 2 === 1 && Atomics.load(cells, 0) === count) watch(count)
  else if (count % 2 === 0) Atomics.wait(cells, 0, count)
}`

export class TaskLimits {
  /** The position of the running query or schema among those of its request. */
  position = 0
  readonly #channel: Channel
  /** A counter that is odd while a task runs, a cell to sleep on, and a flag that the thread has started. */
  readonly #cells = new Int32Array(new SharedArrayBuffer(12))
  /** The running task's index, part, time limit and memory limit, and a counter that is odd during untimed work. */
  readonly #task = new Float64Array(new SharedArrayBuffer(40))
  #count = 0
  /** Set while the running task is noted there. */
  #fatalCalls: FatalCalls | undefined
  #request: Pick<Request, 'culprits' | 'mode' | 'freeBytes'> = {}

  constructor(channel: Channel) {
    this.#channel = channel
    const workerData = { cells: this.#cells, task: this.#task, fd: CHANNEL_FD, CONDEMNED }
    new Worker(PROGRAM, { eval: true, execArgv: [], env: {}, workerData }).unref()
  }

  /** Returns the watchdog of one machine. */
  newWatchdog(fatalCalls: FatalCalls | undefined): Watchdog {
    return {
      ...commonWatchdog(),
      begin: (task, budget) => {
        const known = this.begin(task.index, task.part, budget?.limitMs ?? Infinity, budget?.usesWholeHeap ?? true)
        if (known !== undefined || budget?.mayBlame !== true) return known
        this.#fatalCalls = fatalCalls
        return fatalCalls?.begin(task) === false ? 'host' : undefined
      },
      untimed: (work) => {
        this.#task[4]!++
        try {
          return work()
        } finally {
          this.#task[4]!++
        }
      },
      beginStoring: () => void (this.#task[2]! *= STORING_FACTOR),
      run: (batch) => (batch(), this.end(), undefined),
    }
  }

  /** Blocks until the thread is running. */
  awaitThread(): void {
    if (Atomics.wait(this.#cells, 2, 0, 120_000) === 'timed-out')
      throw new Error('the thread that enforces the limits of the machine did not start')
  }

  beginRequest(request: Pick<Request, 'culprits' | 'mode' | 'freeBytes'>): void {
    this.#request = request
  }

  /** See `Watchdog.begin`. */
  begin(entry: Index | undefined, ofEntry: number, limitMs: Millis, usesWholeHeap = false): Overrun | undefined {
    const { culprits, mode, freeBytes = Infinity } = this.#request
    const index = entry ?? -1
    const part = entry === undefined ? this.position : ofEntry
    if (this.#count % 2 === 1) this.#advance()
    const culprit = culprits?.find((each) => each.index === index && each.part === part)
    if (culprit !== undefined) return culprit.overrun
    if (mode === 'traced') this.#channel.write({ index, part }, NO_BODY)
    const task = this.#task
    task[0] = index
    task[1] = part
    task[2] = mode === 'redo' ? Infinity : limitMs
    const affordable = Math.max(MIN_TASK_BYTES, FREE_SHARE * freeBytes)
    task[3] = task[2] === Infinity ? Infinity : Math.min(affordable, usesWholeHeap ? Infinity : MAX_TASK_BYTES)
    this.#advance()
    Atomics.notify(this.#cells, 0)
    return undefined
  }

  /** Ends the running task, if there is one, and its batch. */
  end(): void {
    if (this.#count % 2 === 1) this.#advance()
    this.#fatalCalls?.end()
    this.#fatalCalls = undefined
  }

  #advance(): void {
    const count = this.#count
    this.#count = (count + 1) % 2 ** 30
    // If the thread has condemned the task, it is about to end the process.
    if (Atomics.compareExchange(this.#cells, 0, count, this.#count) !== count) Atomics.wait(this.#cells, 1, 0)
  }
}
