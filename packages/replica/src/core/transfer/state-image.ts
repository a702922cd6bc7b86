// An image of the whole replicated state at one index, which is read in pieces while entries continue to be applied. It
// contains the log's time, the clerks, the tokens, the latest changes and the state machine. snapshot-loader.ts loads
// the pieces.
import { CHUNK_BYTES, Writer } from '@coppice/protocol'
import type { BytesPort, Index, Millis } from '@coppice/protocol'
import { TokenCapture } from '../access/token-image.js'
import type { TokenTable } from '../access/token-table.js'
import type { ChangeCapture, ChangeLog } from '../state/change-log.js'
import type { ClerkTable, TableCapture } from '../state/exactly-once.js'
import type { StateCapture, StateMachine } from '../state/state-machine.js'
import { SpareBytes } from './spare-bytes.js'

/** The bytes captured at a time. Capturing blocks the event loop, so a piece is smaller than a transfer chunk. */
const PIECE_BYTES = CHUNK_BYTES / 2
/** The usual size of a piece, including its kind byte and space for a small value that overshoots PIECE_BYTES. */
const USUAL_PIECE_BYTES = PIECE_BYTES + 4_096

/**
 * The kind byte of a snapshot's first piece, the prelude. Each piece of the state machine's auxiliary data
 * (`getHistory`) is also stored as a prelude followed by that data. Older programs read only the prelude's leading
 * numbers, and so skip the auxiliary data.
 */
export const PIECE_PRELUDE = 0
export const PIECE_TABLE = 1
export const PIECE_MACHINE = 2
export const PIECE_CHANGES = 3
/**
 * The kind byte of the pieces that hold access tokens. Such pieces exist since log format 3, and only if the group has
 * tokens.
 */
export const PIECE_TOKENS = 4

/** All parts of a replica's state. */
export interface WholeState {
  readonly table: ClerkTable
  readonly tokens: TokenTable
  readonly changes: ChangeLog
  readonly machine: StateMachine
}

interface Part {
  readonly kind: number
  next(maxBytes: number): Uint8Array | undefined
}

export class StateImage {
  readonly #memory = new SpareBytes(USUAL_PIECE_BYTES)
  readonly #table: TableCapture
  readonly #changes: ChangeCapture
  readonly #history: StateCapture | undefined
  readonly #machine: StateCapture
  readonly #parts: Part[]
  #prelude: Uint8Array | undefined

  /** Captures `state` as it is now, after all entries below `end`. Only one image can be open at a time. */
  constructor(state: WholeState, end: Index, elapsedMs: Millis, bytes: BytesPort) {
    const { table, tokens, changes, machine } = state
    const prelude = preludeOf(elapsedMs, changes.floor)
    this.#prelude = prelude
    const remembered = new Writer(64)
    const nextMemory = (max: number): Uint8Array | undefined => {
      const piece = this.#history?.next(max)
      if (piece === undefined) return undefined
      remembered.reset()
      remembered.rawRange(prelude, 1, prelude.length)
      remembered.raw(piece)
      return remembered.view()
    }
    this.#table = table.capture(end)
    this.#changes = changes.capture()
    this.#history = (machine.getMemories ?? machine.getHistory)?.call(machine)
    this.#machine = machine.getState()
    const ownTokens = new TokenCapture(tokens, table, bytes)
    this.#parts = [
      { kind: PIECE_TABLE, next: (max) => this.#table.next(max) },
      { kind: PIECE_TOKENS, next: (max) => ownTokens.next(max) },
      { kind: PIECE_CHANGES, next: (max) => this.#changes.next(max) },
      { kind: PIECE_PRELUDE, next: nextMemory },
      { kind: PIECE_MACHINE, next: (max) => this.#machine.next(max) },
    ]
  }

  /** Returns the next piece, or undefined at the end. */
  next(): Uint8Array | undefined {
    const prelude = this.#prelude
    this.#prelude = undefined
    if (prelude !== undefined) return prelude
    for (let part = this.#parts[0]; part !== undefined; part = this.#parts[0]) {
      const piece = part.next(PIECE_BYTES)
      if (piece !== undefined) return this.#tagged(part.kind, piece)
      this.#parts.shift()
    }
    this.#machine.release()
    return undefined
  }

  /** Recycles a piece that is no longer in use. */
  giveBack(piece: Uint8Array): void {
    this.#memory.giveBack(piece)
  }

  /** Ends the capture early. */
  release(): void {
    this.#table.release()
    this.#changes.release()
    this.#history?.release()
    this.#machine.release()
  }

  #tagged(kind: number, piece: Uint8Array): Uint8Array {
    const chunk = this.#memory.take(1 + piece.length)
    chunk[0] = kind
    chunk.set(piece, 1)
    return chunk
  }
}

function preludeOf(elapsedMs: Millis, changesFloor: Index): Uint8Array {
  const w = new Writer(16)
  w.u8(PIECE_PRELUDE)
  w.u53(elapsedMs)
  w.u53(changesFloor)
  return w.take()
}
