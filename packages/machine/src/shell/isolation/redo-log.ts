// The requests that rebuild a machine's state in a new process: a checkpoint of the state, and the changes since. The
// replica's own snapshot and log would not do, because replaying them can take minutes, and because they lack the
// record that the primary is still filling.
import type { Millis } from '@coppice/protocol'
import { NO_BODY, type Frame, type Method, type Request } from './frames.ts'

/** A checkpoint is due once the changes have taken this long, or are this large, unless checkpoints cost more. */
const MAX_REDO_MS = 1_000
const MAX_REDO_BYTES = 4 * 1024 * 1024
/** Checkpoints take at most about the inverse of this share of the machine's time. */
const CHECKPOINT_RATIO = 8
/** The memory of an entry, apart from its body. */
const ENTRY_BYTES = 256

export const redoOf = (method: Method, body: Uint8Array = NO_BODY): Frame<Request> => ({
  head: { method, mode: 'redo' },
  body,
})

export class RedoLog {
  #checkpoint: readonly Frame<Request>[] = []
  #changes: Frame<Request>[] = []
  /** The time and the size of the changes since the last checkpoint began. */
  #redo = { ms: 0, bytes: 0 }
  #lastCheckpoint = { ms: 0, bytes: 0 }
  /** The checkpoint in progress. It replaces the first `covers` changes. */
  #next: { readonly frames: Frame<Request>[]; readonly covers: number; ms: Millis; bytes: number } | undefined

  /** Returns the requests for a new process. That process lacks the capture of an unfinished checkpoint. */
  rewind(): Frame<Request>[] {
    if (this.#next !== undefined) this.#redo.ms = Infinity
    this.#next = undefined
    return [...this.#checkpoint, ...this.#changes]
  }

  /** Replaces all requests, because another state is about to be loaded. */
  reset(prelude: readonly Frame<Request>[]): void {
    this.#checkpoint = prelude
    this.#changes = []
    this.#next = undefined
  }

  add(frame: Frame<Request>, ms: Millis): void {
    this.#changes.push(frame)
    this.#redo.ms += ms
    this.#redo.bytes += ENTRY_BYTES + frame.body.length
  }

  /** Notes that the requests so far have loaded a snapshot, and are as good as a checkpoint. */
  markLoaded(): void {
    this.#lastCheckpoint = this.#redo
    this.#redo = { ms: 0, bytes: 0 }
  }

  /** Whether a new process would have to run entries of a log format before 7. */
  get runsCode(): boolean {
    return this.#changes.some(
      ({ head: { method } }) =>
        method.name === 'apply' || method.name === 'tick' || (method.name === 'use' && method.index !== undefined),
    )
  }

  /** The size of the data that a new process would get. */
  get bytes(): number {
    return [...this.#checkpoint, ...this.#changes].reduce((sum, { body }) => sum + body.length, 0)
  }

  get isCheckpointing(): boolean {
    return this.#next !== undefined
  }

  get isCheckpointDue(): boolean {
    const { ms, bytes } = this.#lastCheckpoint
    const isSlow = this.#redo.ms > Math.max(MAX_REDO_MS, CHECKPOINT_RATIO * ms)
    return isSlow || this.#redo.bytes > Math.max(MAX_REDO_BYTES, 2 * bytes)
  }

  beginCheckpoint(prelude: readonly Frame<Request>[]): void {
    this.#next = { frames: [...prelude, redoOf({ name: 'load' })], covers: this.#changes.length, ms: 0, bytes: 0 }
    this.#redo = { ms: 0, bytes: 0 }
  }

  /** Adds the next piece of the checkpoint, or completes the checkpoint if `piece` is undefined. */
  addPiece(piece: Uint8Array | undefined, ms: Millis): void {
    const next = this.#next!
    next.frames.push(redoOf({ name: piece === undefined ? 'loaded' : 'piece' }, piece))
    next.ms += ms
    next.bytes += piece?.length ?? 0
    if (piece !== undefined) return
    this.#checkpoint = next.frames
    this.#changes = this.#changes.slice(next.covers)
    this.#lastCheckpoint = { ms: next.ms, bytes: next.bytes }
    this.#next = undefined
  }
}
