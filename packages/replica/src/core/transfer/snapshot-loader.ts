// Loads the pieces of a state image (state-image.ts) in order, during recovery or while a snapshot arrives.
import { DecodeError, Reader } from '@coppice/protocol'
import type { BytesPort, Index, Millis } from '@coppice/protocol'
import { loadTokens } from '../access/token-image.js'
import type { TokenTable } from '../access/token-table.js'
import type { ChangeLoader, ChangeLog } from '../state/change-log.js'
import type { ClerkTable } from '../state/exactly-once.js'
import type { StateLoader, StateMachine } from '../state/state-machine.js'
import { PIECE_CHANGES, PIECE_MACHINE, PIECE_PRELUDE, PIECE_TABLE, PIECE_TOKENS } from './state-image.js'

export class SnapshotLoader {
  elapsedMs: Millis = 0
  readonly #table: ClerkTable
  readonly #tokens: TokenTable
  readonly #bytes: BytesPort
  readonly #changes: ChangeLoader
  #changesFloor: Index | undefined
  readonly #state: StateMachine
  readonly #machine: StateLoader

  constructor(table: ClerkTable, tokens: TokenTable, machine: StateMachine, changes: ChangeLog, bytes: BytesPort) {
    this.#table = table
    this.#tokens = tokens
    this.#bytes = bytes
    this.#changes = changes.loader()
    this.#state = machine
    this.#machine = machine.setState()
  }

  add(chunk: Uint8Array): void {
    const piece = chunk.subarray(1)
    switch (chunk[0]) {
      case PIECE_PRELUDE:
        return this.#prelude(new Reader(piece))
      case PIECE_TABLE:
        return this.#table.load(piece)
      case PIECE_TOKENS:
        return loadTokens(piece, this.#tokens, this.#table, this.#bytes)
      case PIECE_CHANGES:
        return this.#changes.add(piece)
      case PIECE_MACHINE:
        return this.#machine.add(piece)
      default:
        throw new DecodeError(`a snapshot contains a piece of unknown kind ${chunk[0]}`)
    }
  }

  /** `index` is the index at which the snapshot was taken. */
  finish(index: Index): void {
    // A snapshot from a release without change logs has no changes below its index.
    this.#changes.finish(this.#changesFloor ?? index)
    this.#machine.finish()
  }

  #prelude(r: Reader): void {
    this.elapsedMs = r.u53()
    if (r.at < r.end) this.#changesFloor = r.u53()
    if (r.at < r.end) (this.#state.addMemories ?? this.#state.addHistory)?.call(this.#state, r.rest())
  }
}
