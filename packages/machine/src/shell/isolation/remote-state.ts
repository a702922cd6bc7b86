// Sends requests to a machine's process, and keeps the redo log from which the process can be replaced.
import { existsSync, statSync } from 'node:fs'
import { DecodeError, Writer, type DeployedCode, type Millis } from '@coppice/protocol'
import type { Abort, LocalInputs, StateCapture } from '@coppice/replica'
import type { AwaitProcess } from '@coppice/replica/server'
import { monotonicMs } from '@coppice/runtime'
import { drain, isImage } from '../../core/outcomes.ts'
import { OLDEST_RULES } from '../../core/replay/log-rules.ts'
import type { Identify } from '../../core/ports.ts'
import { identifyFiles } from '../code-identity.ts'
import { retainCode } from '../stored-code.ts'
import { NO_BODY, type AbortText, type Frame, type Method, type Program } from './frames.ts'
import type { Request, Response, Status } from './frames.ts'
import { RedoLog, redoOf } from './redo-log.ts'
import type { Guest, MachineProcess } from './machine-process.ts'

/** The id of a checkpoint's capture. */
const CHECKPOINT = 0
const PIECE_BYTES = 128 * 1024
/** A backup passes outcomes to its process when they reach this size, or when something needs the state. */
const FOLLOW_BYTES = 60 * 1024
/** A small outcome can be slow, as when it splices a large array. The size is lowered to what takes this long. */
const FOLLOW_MS = 20
/** Calls wait while a state moves to a new process. Above this size, that costs more than an unused module does. */
const MAX_MOVED_BYTES = 8 * 1024 * 1024

export class RemoteState {
  /** The machine's fields after the last request. */
  status!: Status
  inputs: LocalInputs | undefined
  /** The rules of the group's log format. */
  rules = OLDEST_RULES
  /** See `Supervision.workedMs`. */
  workedMs: Millis = 0
  readonly #redoLog = new RedoLog()
  readonly #process: MachineProcess
  readonly #guest: Guest
  readonly #report: (message: string) => void
  #replayed: readonly AbortText[] | undefined
  #aborts: Abort[] = []
  /** The primary's outcomes that the replica has not taken yet. */
  #outcomes: Uint8Array[] = []
  /** The outcomes that a backup has not passed to the process yet. */
  readonly #unapplied = new Writer(2 * FOLLOW_BYTES)
  #followBytes = 0
  #identify: Identify | undefined
  #compiledAt: number | undefined
  #lastCapture = CHECKPOINT
  /** A checkpoint must not replace the request that began a capture which is still open. */
  readonly #openCaptures = new Set<number>()

  constructor(process: MachineProcess, program: Program, wait: AwaitProcess, report: (message: string) => void) {
    this.#process = process
    this.#guest = { program, wait, history: () => this.#redoLog.rewind() }
    this.#report = report
    this.#adoptSavedCode()
    this.ask({ name: 'status' })
  }

  /** See `Supervision.replay`. */
  replay(aborts: readonly Abort[] | undefined): void {
    this.#replayed = aborts?.map(({ index, bytes }) => [index, Buffer.from(bytes).toString('base64')])
  }

  takeAborts(): readonly Abort[] {
    return this.#aborts.splice(0)
  }

  takeOutcomes(): Uint8Array {
    const outcomes = this.#outcomes.splice(0)
    return outcomes.length === 1 ? outcomes[0]! : Buffer.concat(outcomes)
  }

  /** Queues one of the primary's outcomes for the process. */
  follow(outcome: Uint8Array): void {
    this.#unapplied.raw(outcome)
    if (this.#unapplied.length >= this.#followBytes) this.catchUp()
  }

  /** Brings the process, and with it `status`, up to date with the queued outcomes. */
  catchUp(): void {
    if (this.#unapplied.length === 0) return
    const outcomes = drain(this.#unapplied)
    const { cpuMs } = this.ask({ name: 'follow' }, outcomes).head
    this.#followBytes = Math.min(FOLLOW_BYTES, (outcomes.length * FOLLOW_MS) / cpuMs)
    this.#keepOutcomes(outcomes, cpuMs)
  }

  /** Makes a request that runs log entries. From log format 7 on, a new process gets their outcomes instead. */
  run(method: Method, body: Uint8Array = NO_BODY): Frame<Response> {
    if (this.rules.records !== 'outcomes') return this.change(method, body)
    const { head, body: whole } = this.ask(method, body)
    const end = whole.length - head.outcomeBytes
    const outcomes = end === 0 ? whole : whole.slice(end)
    this.#outcomes.push(outcomes)
    if (method.name === 'enable' || method.name === 'use')
      for (const frame of this.#prelude) this.#redoLog.add(frame, 0)
    this.#keepOutcomes(outcomes, head.cpuMs)
    return { head, body: whole.subarray(0, end) }
  }

  /** See `Supervision.code`. In development mode, the next call runs the module that was saved last. */
  code(): DeployedCode | undefined {
    const { code, isDevelopment } = this.#guest.program
    if (isDevelopment || this.#identify === undefined) this.#identify = code && identifyFiles(code)
    return this.#identify?.(this.status.stepSources)
  }

  /** See `Outcomes.retain`. */
  retain(version: string | undefined): void {
    const { code, files } = this.#guest.program
    if (code === undefined) return
    const loaded = files.filter(existsSync)
    retainCode(code, this.#redoLog.runsCode ? undefined : version, this.#report)
    if (loaded.every(existsSync) || !this.#process.isOnlyFor(this.#guest) || this.#redoLog.bytes > MAX_MOVED_BYTES)
      return
    // Node.js cannot unload a module, so only a new process is without the deleted ones.
    this.#process.close(this.#guest)
    this.ask({ name: 'status' })
  }

  /** Makes a request that changes nothing. */
  ask(method: Method, body: Uint8Array = NO_BODY): ReturnType<MachineProcess['call']> {
    this.catchUp()
    if (method.name === 'validate' || method.name === 'read' || method.name === 'tick') this.#adoptSavedCode()
    const begun = monotonicMs()
    const request = { method, replayed: this.#replayed, originMs: this.inputs?.originMs() }
    const response = this.#process.call(this.#guest, request, body)
    const { status, reports, aborts, malformed, cpuMs } = response.head
    // The CPU time includes background threads, and lacks the tasks that have ended a process.
    this.workedMs += Math.min(monotonicMs() - begun, response.culprits.length === 0 ? cpuMs : Infinity)
    this.status = status
    for (const message of reports) this.#report(message)
    for (const [index, text] of aborts) this.#aborts.push({ index, bytes: Buffer.from(text, 'base64') })
    if (malformed !== undefined) throw new DecodeError(malformed)
    return response
  }

  /** Makes a request that a new process must repeat. The redo log keeps `body`. */
  change(method: Method, body: Uint8Array = NO_BODY): Frame<Response> {
    const begun = monotonicMs()
    const response = this.ask(method, body)
    const ms = monotonicMs() - begun
    const { aborts, consumed } = response.head
    const head: Request = { method, mode: 'redo', replayed: this.#replayed ?? aborts, culprits: response.culprits }
    this.#redoLog.add({ head, body: body.subarray(0, consumed) }, ms)
    if (method.name === 'loaded') this.#redoLog.markLoaded()
    if (method.name === 'apply' || method.name === 'tick') this.#advanceCheckpoint(ms, body.length)
    return response
  }

  capture(): StateCapture {
    const id = ++this.#lastCapture
    this.#openCaptures.add(id)
    this.change({ name: 'capture', id })
    return {
      next: (maxBytes) => {
        const { head, body } = this.change({ name: 'next', id, maxBytes })
        return head.isEnd === true ? undefined : body
      },
      release: () => void (this.#openCaptures.delete(id) && this.change({ name: 'release', id })),
    }
  }

  /** Begins to load another state. */
  load(): void {
    this.ask({ name: 'release', id: CHECKPOINT })
    if (this.#openCaptures.size === 0) this.#redoLog.reset(this.#prelude)
    else this.#redoLog.rewind()
    this.change({ name: 'load' })
  }

  close(): void {
    this.#openCaptures.clear()
    this.#process.close(this.#guest)
  }

  /** The requests that must precede the loading of the current state. */
  get #prelude(): Frame<Request>[] {
    return [
      redoOf({ name: 'enable', logFormat: this.rules.format, index: undefined }),
      redoOf({ name: 'use', version: this.status.digest, index: undefined }),
    ]
  }

  /** In development mode, closes the machine if its module has been compiled again. The next request opens it. */
  #adoptSavedCode(): void {
    const { isDevelopment, files } = this.#guest.program
    const compiledAt = isDevelopment ? statSync(files.at(-1)!, { throwIfNoEntry: false })?.mtimeMs : undefined
    if (compiledAt !== undefined && compiledAt !== this.#compiledAt) this.#process.close(this.#guest)
    this.#compiledAt = compiledAt
  }

  #keepOutcomes(outcomes: Uint8Array, ms: Millis): void {
    const replacesAll = isImage(outcomes) && this.#openCaptures.size === 0
    if (replacesAll) this.#redoLog.reset(this.#prelude)
    this.#redoLog.add(redoOf({ name: 'follow' }, outcomes), ms)
    if (!replacesAll) return this.#advanceCheckpoint(ms, outcomes.length)
    this.#redoLog.markLoaded()
    this.ask({ name: 'release', id: CHECKPOINT })
  }

  /** Works on a checkpoint in proportion to the last change, so that it finishes before the redo log has grown much. */
  #advanceCheckpoint(changeMs: Millis, changeBytes: number): void {
    const redoLog = this.#redoLog
    if (!redoLog.isCheckpointing) {
      if (!redoLog.isCheckpointDue || this.#openCaptures.size > 0 || !this.status.hasClock) return
      this.ask({ name: 'capture', id: CHECKPOINT })
      redoLog.beginCheckpoint(this.#prelude)
    }
    const until = monotonicMs() + changeMs / 2
    for (let bytes = 0; bytes <= 4 * changeBytes || monotonicMs() < until; bytes += PIECE_BYTES) {
      const begun = monotonicMs()
      const { head, body } = this.ask({ name: 'next', id: CHECKPOINT, maxBytes: PIECE_BYTES })
      // The process was replaced during this request.
      if (!redoLog.isCheckpointing) return
      redoLog.addPiece(head.isEnd === true ? undefined : body, monotonicMs() - begun)
      if (head.isEnd === true) return void this.ask({ name: 'release', id: CHECKPOINT })
    }
  }
}
