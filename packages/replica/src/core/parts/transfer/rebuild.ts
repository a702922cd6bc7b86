// Rebuilds a state from the chunks of a snapshot as they arrive (PROTOCOL 5). The state is used only once the snapshot
// is committed on disk, and equals the state that recovery would load. The old state is dropped first, so that two
// states are never in memory together.
import { assert } from '@coppice/protocol'
import type { BytesPort } from '@coppice/protocol'
import { TokenTable } from '../../state/tokens/token-table.ts'
import type { Journal } from '../../journal/journal.ts'
import { ClerkTable } from '../../state/exactly-once.ts'
import type { Rebuilt, SnapshotHeader } from '../../stored.ts'
import { SnapshotLoader } from '../../storage/snapshot/snapshot-loader.ts'
import type { StateMachine } from '../../state/state-machine.ts'
import { Versions } from '../../state/versions.ts'

export class Rebuild {
  readonly #machine: StateMachine
  readonly #table: ClerkTable
  readonly #tokens = new TokenTable()
  readonly #changes: Journal
  readonly #loader: SnapshotLoader
  /** Chunks that arrived before an earlier one. There are at most as many as can be in flight. */
  readonly #early = new Map<number, Uint8Array>()
  #next = 0

  /** Discards the state of `machine`, and switches `machine` to `version`. `journal` must be empty. */
  constructor(machine: StateMachine, version: string, bytes: BytesPort, journal: Journal, newestLogFormat?: number) {
    this.#machine = machine
    new Versions(machine, newestLogFormat).use(version)
    this.#table = new ClerkTable(bytes)
    this.#changes = journal
    machine.journalUser?.attach(journal)
    this.#loader = new SnapshotLoader(this.#table, this.#tokens, machine, this.#changes, bytes)
  }

  /**
   * Accepts each chunk once, in any order, and loads the chunks in the order of their numbers. Throws a DecodeError for
   * malformed data.
   */
  add(chunk: number, bytes: Uint8Array): void {
    this.#early.set(chunk, bytes)
    for (let next = this.#early.get(this.#next); next !== undefined; next = this.#early.get(this.#next)) {
      this.#early.delete(this.#next++)
      this.#loader.add(next)
    }
  }

  /** Returns the snapshot's state once all chunks have arrived. Throws a DecodeError if it is incomplete. */
  finish(header: SnapshotHeader): Rebuilt {
    assert(this.#next === header.chunks, `the snapshot is incomplete: it has ${this.#next} of ${header.chunks} chunks`)
    const historyImport = this.#loader.finish(header)
    const { elapsedMs } = this.#loader
    const tables = { table: this.#table, tokens: this.#tokens, changes: this.#changes }
    return { header, machine: this.#machine, ...tables, historyImport, elapsedMs }
  }
}
