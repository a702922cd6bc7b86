// Decides whether a checkpoint may be written although its parent is not the newest checkpoint of its namespace.
// LangGraph does not tell a checkpointer whether a run was meant to branch, so the fence infers that from the run's
// reads. If the run started from what was then the newest checkpoint, another run has overtaken it, and the write is
// rejected. If the run asked for an older checkpoint, it is a replay, and the write is allowed.
import type { Place } from './records.js'

/** The size of each table. A run writes soon after it has read, so old entries can be dropped. */
const MAX_ENTRIES = 10_000

export class Fence {
  /** Checkpoints that were read as the start of a replay. */
  readonly #replayed = new Map<string, true>()
  /** Namespaces that a run has found empty. */
  readonly #foundEmpty = new Map<string, true>()
  /** Checkpoints of subgraphs that this saver wrote. */
  readonly #ownInSubgraphs = new Map<string, true>()
  /** For each thread, the conflict that a subgraph of its current run has met. */
  readonly #subgraphConflicts = new Map<string, Error>()

  /** Records that a run may start from `id`, which is not the newest checkpoint, or from the very beginning. */
  allowReplay(place: Place, id: string | undefined): void {
    if (id === undefined) this.#foundEmpty.delete(nameOf(place))
    else remember(this.#replayed, nameOf(place, id), true)
  }

  foundEmpty(place: Place): void {
    remember(this.#foundEmpty, nameOf(place), true)
  }

  wrote(place: Place, id: string): void {
    if (place.ns !== '') remember(this.#ownInSubgraphs, nameOf(place, id), true)
  }

  /** Whether a checkpoint may follow `parent` while `head` is the newest one. */
  mayBranch(place: Place, parent: string | undefined, head: string): boolean {
    // Allow a branch from a subgraph's checkpoint that this saver wrote, because one run may call a subgraph several
    // times in parallel. A conflict between two runs of this saver is still detected in the root namespace.
    if (this.#ownInSubgraphs.has(nameOf(place, head))) return true
    return parent === undefined ? !this.#foundEmpty.has(nameOf(place)) : this.#replayed.has(nameOf(place, parent))
  }

  /**
   * Records a conflict. LangGraph drops the error of a subgraph's checkpoint if the subgraph then interrupts, and the
   * thread would later resume from another run's state. The run's writes to the root namespace therefore fail too.
   */
  rejected({ thread, ns }: Place, conflict: Error): void {
    if (ns !== '') remember(this.#subgraphConflicts, thread, conflict)
  }

  /** Throws the conflict of a subgraph if `place` is the root namespace of its thread. */
  checkSubgraphs({ thread, ns }: Place): void {
    const conflict = ns === '' ? this.#subgraphConflicts.get(thread) : undefined
    if (conflict !== undefined) throw conflict
  }

  /**
   * Records a read. Every run starts by reading the root namespace, so such a read clears the conflicts of earlier
   * runs.
   */
  read({ thread, ns }: Place): void {
    if (ns === '') this.#subgraphConflicts.delete(thread)
  }
}

function nameOf({ thread, ns }: Place, id = ''): string {
  return JSON.stringify([String(thread), ns, id])
}

function remember<T>(table: Map<string, T>, name: string, value: T): void {
  table.delete(name)
  table.set(name, value)
  if (table.size > MAX_ENTRIES) table.delete(table.keys().next().value!)
}
