// The console of the machine's process. Node.js finishes a write to a full pipe in the event loop, to which this process
// never returns. That write and all later ones would stay in memory, so the standard streams write synchronously.
import { monotonicMs, writeAvailable } from '@coppice/runtime'

/** The longest wait for a reader. Output is dropped after it, so that a stuck reader does not stop the group. */
const PATIENCE_MS = 1_000
/** Patience returns at this share of the elapsed time, so that a slow reader does not set the group's pace. */
const WAITING_SHARE = 0.05
const RETRY_MS = 2
const LINE_END = 0x0a

const neverSet = new Int32Array(new SharedArrayBuffer(4))

class SynchronousOutput {
  readonly #fd: 1 | 2
  #patienceMs = PATIENCE_MS
  #lastWriteAt = monotonicMs()
  #droppedLines = 0
  #isLineCut = false

  constructor(fd: 1 | 2) {
    this.#fd = fd
  }

  write(bytes: Uint8Array): void {
    const now = monotonicMs()
    this.#patienceMs = Math.min(PATIENCE_MS, this.#patienceMs + (now - this.#lastWriteAt) * WAITING_SHARE)
    this.#lastWriteAt = now
    const lost = bytes.subarray(this.#markGap() ? this.#send(bytes) : 0)
    if (lost.length > 0 && lost.length < bytes.length) this.#isLineCut = true
    for (let at = lost.indexOf(LINE_END); at !== -1; at = lost.indexOf(LINE_END, at + 1)) this.#droppedLines++
  }

  /** Returns false if there is a gap in the output, and the reader does not take the warning about it yet. */
  #markGap(): boolean {
    const lines = this.#droppedLines
    if (lines === 0) return true
    const msg = "lines of a state machine's console were dropped, because they could not be written"
    const warning = JSON.stringify({ level: 'warn', pid: process.pid, lines, msg })
    const bytes = Buffer.from(`${this.#isLineCut ? '\n' : ''}${warning}\n`)
    const sent = this.#send(bytes)
    if (sent > 0) this.#isLineCut = sent < bytes.length
    if (sent === bytes.length) this.#droppedLines = 0
    return sent === bytes.length
  }

  /** Returns the number of bytes that the reader has taken. */
  #send(bytes: Uint8Array): number {
    let sent = 0
    try {
      while (sent < bytes.length) {
        const taken = writeAvailable(this.#fd, bytes.subarray(sent))
        sent += taken
        if (taken > 0) continue
        if (this.#patienceMs < RETRY_MS) break
        Atomics.wait(neverSet, 0, 0, RETRY_MS)
        this.#patienceMs -= RETRY_MS
      }
    } catch {
      // Whether output can be written differs between hosts, so a failure must not reach the command.
    }
    return sent
  }
}

/** `copy` receives the same output. */
export function writeOutputSynchronously(copy: (bytes: Uint8Array) => void): void {
  for (const stream of [process.stdout, process.stderr]) {
    const output = new SynchronousOutput(stream.fd)
    stream.write = (chunk: string | Uint8Array, encoding?: unknown): boolean => {
      const given = typeof encoding === 'string' ? (encoding as BufferEncoding) : undefined
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk, given) : chunk
      copy(bytes)
      output.write(bytes)
      return true
    }
  }
}
