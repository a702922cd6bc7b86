// A server's stdout and stderr. Output never stops a server: what a destination does not take at once is queued up to a
// bound, and further lines are dropped and counted.
import { fstatSync, write } from 'node:fs'
import { clearTimeout, monotonicMs, setTimeout, type Timer } from './time/timers.ts'
import { writeAvailable } from './write-available.ts'

/** The bound of each stream's queue. */
const MAX_QUEUED_BYTES = 1024 * 1024
const RETRY_MS = 20
/** The time for which an exiting process waits for the reader of its last lines. */
const EXIT_WAIT_MS = 500
/** A file is hung if one write outlasts this many such waits. A count is not misled by a stall of the process. */
const HUNG_WAITS = 8
const LINE_END = 0x0a

class Output {
  droppedLines = 0
  /** Whether the process is a command of this package, which sets its exit code when it has finished. */
  isCommand = false
  readonly #fd: 1 | 2
  /** A file has no non-blocking mode, and its file system may hang, so the thread pool writes it. */
  readonly #isFile: boolean
  /** Each piece is one write, so that the lines of processes that share a pipe do not mix. */
  readonly #queue: Uint8Array[] = []
  #queuedBytes = 0
  /** Whether a retry is scheduled, or a write to the file is in flight. */
  #isWaiting = false
  #reportedLines = 0
  /** Whether a full disk has cut the file's last line short. */
  #isLineCut = false
  #isHung = false
  #watchdog: Timer | undefined

  constructor(fd: 1 | 2) {
    this.#fd = fd
    this.#isFile = fstatSync(fd).isFile()
    process.once('exit', () => this.#flushAtExit())
  }

  write(bytes: Uint8Array): void {
    if (this.#queuedBytes >= MAX_QUEUED_BYTES) return this.#drop(bytes)
    this.#queue.push(bytes)
    this.#queuedBytes += bytes.length
    if (!this.#isWaiting) this.#flush()
  }

  #flush(): void {
    const dropped = this.droppedLines
    if (this.#isFile) return this.#appendToFile()
    this.#writeQueue()
    this.#isWaiting = this.#queue.length > 0
    if (this.#isWaiting) setTimeout(() => this.#flush(), RETRY_MS).unref()
    else if (this.droppedLines === dropped) this.#reportDrops()
  }

  #writeQueue(): void {
    for (let bytes = this.#queue[0]; bytes !== undefined; bytes = this.#queue[0]) {
      let taken = bytes.length
      try {
        taken = writeAvailable(this.#fd, bytes)
      } catch {
        // The reader has gone, or the device is full.
        this.#drop(bytes)
      }
      this.#queuedBytes -= taken
      if (taken < bytes.length) return void (this.#queue[0] = bytes.subarray(taken))
      this.#queue.shift()
    }
  }

  #appendToFile(): void {
    const bytes = Buffer.concat(this.#queue.splice(0))
    const all = this.#isLineCut ? Buffer.concat([Uint8Array.of(LINE_END), bytes]) : bytes
    this.#isWaiting = true
    this.#watch(0)
    write(this.#fd, all, (error, written) => {
      clearTimeout(this.#watchdog)
      this.#isHung = false
      const lost = error === null ? all.subarray(written) : bytes
      if (error === null) this.#isLineCut = lost.length > 0 && all[written - 1] !== LINE_END
      this.#drop(lost)
      this.#queuedBytes -= bytes.length
      this.#isWaiting = false
      if (this.#queue.length > 0) this.#appendToFile()
      else if (lost.length === 0) this.#reportDrops()
    })
  }

  #watch(waits: number): void {
    this.#isHung = waits >= HUNG_WAITS
    if (this.isCommand && process.exitCode !== undefined) this.#killIfHung()
    this.#watchdog = setTimeout(() => this.#watch(waits + 1), EXIT_WAIT_MS).unref()
  }

  /** Node.js waits for its thread pool at every exit, so only a signal ends a process whose write hangs. */
  #killIfHung(): void {
    if (this.#isHung) process.kill(process.pid, 'SIGKILL')
  }

  #drop(bytes: Uint8Array): void {
    for (let at = bytes.indexOf(LINE_END); at !== -1; at = bytes.indexOf(LINE_END, at + 1)) this.droppedLines++
  }

  /** Marks the gap in the log, once the destination takes lines again. */
  #reportDrops(): void {
    const lines = this.droppedLines - this.#reportedLines
    if (lines === 0) return
    this.#reportedLines = this.droppedLines
    const msg = `lines were dropped, because ${this.#fd === 1 ? 'stdout' : 'stderr'} could not be written`
    writeError(`${JSON.stringify({ level: 'warn', time: new Date().toISOString(), pid: process.pid, lines, msg })}\n`)
  }

  #flushAtExit(): void {
    this.#killIfHung()
    const deadline = monotonicMs() + EXIT_WAIT_MS
    const neverSet = new Int32Array(new SharedArrayBuffer(4))
    // The write in flight gets time to finish first, so that the last lines stay in order.
    if (this.#isFile && this.#queue.length > 0) Atomics.wait(neverSet, 0, 0, RETRY_MS)
    for (this.#writeQueue(); this.#queue.length > 0 && monotonicMs() < deadline; this.#writeQueue())
      Atomics.wait(neverSet, 0, 0, RETRY_MS)
  }
}

const outputs: { 1?: Output; 2?: Output } = {}
const outputOf = (fd: 1 | 2): Output => (outputs[fd] ??= new Output(fd))

/** Writes to stderr without ever blocking or failing. */
export function writeError(text: string): void {
  outputOf(2).write(Buffer.from(text))
}

/** The number of lines of stdout and stderr that this process has dropped. */
export function droppedOutputLines(): number {
  return (outputs[1]?.droppedLines ?? 0) + (outputs[2]?.droppedLines ?? 0)
}

/**
 * Sends everything that this process prints through the bounded queues, including Node's warnings and the console. A
 * command that runs servers calls it first.
 */
export function queueStandardStreams(): void {
  for (const stream of [process.stdout, process.stderr]) {
    const output = outputOf(stream.fd)
    output.isCommand = true
    stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
      const encoding = rest.find((each) => typeof each === 'string') as BufferEncoding | undefined
      output.write(typeof chunk === 'string' ? Buffer.from(chunk, encoding) : Buffer.from(chunk))
      const done = rest.find((each) => typeof each === 'function')
      if (done !== undefined) process.nextTick(done, null)
      return true
    }
  }
}
