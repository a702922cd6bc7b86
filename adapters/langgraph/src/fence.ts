// Decides whether a checkpoint may be written although its parent is not the newest checkpoint of its namespace.
// LangGraph does not tell a checkpointer whether a run was meant to branch, so the fence infers that from the run's
// reads. If the run started from what was then the newest checkpoint, another run has overtaken it, and the write is
// rejected. If the run asked for an older checkpoint, it is a replay, and the write is allowed.
//
// LangGraph gives each run a `metadata` object of its own, and passes it with the run's reads and writes. A read thus
// allows a branch only for its own run. Callers without such an object are judged by the reads of all callers.
//
// A run is also overtaken by the pending writes of another, because a delta channel is rebuilt from those. Each write of a
// run therefore records the run as the thread's writer, on the condition that no other run has done so since its read.
import { randomUUID } from 'node:crypto'
import type { Place } from './records.ts'

/** The size of each table. A run writes soon after it has read, so old entries can be dropped. */
const MAX_ENTRIES = 10_000

/** The config of a call. */
export interface Caller {
  readonly signal?: AbortSignal | undefined
  readonly metadata?: object | undefined
}

/** The checkpoints that one run, or all callers together, have read. */
class Reads {
  readonly id = randomUUID()
  /** For each thread, the version of its writer's key at the latest read. */
  readonly writerVersions = new Map<string, number>()
  /** Checkpoints that were read as the start of a replay. */
  readonly replayed = new Map<string, true>()
  /** The checkpoints that a run has found to be the newest, or has written. */
  readonly own = new Map<string, true>()
  /** Namespaces that were found empty. */
  readonly foundEmpty = new Map<string, true>()
  /** For each thread, the conflict of a subgraph that had happened before the thread was last read. */
  readonly earlierConflicts = new Map<string, Error>()
}

export class Fence {
  readonly #byRun = new WeakMap<object, Reads>()
  readonly #ofAll = new Reads()
  /** Checkpoints of subgraphs that this saver wrote. */
  readonly #ownInSubgraphs = new Map<string, true>()
  /** For each thread, the latest conflict that a subgraph has met. */
  readonly #subgraphConflicts = new Map<string, Error>()

  /** Records a read that may start a run. Such a run is not affected by the conflicts of earlier ones. */
  read(caller: Caller, { thread, ns }: Place): void {
    const { metadata } = caller
    if (metadata instanceof Object && !this.#byRun.has(metadata)) this.#byRun.set(metadata, new Reads())
    const conflict = this.#subgraphConflicts.get(thread)
    if (ns !== '' || conflict === undefined) return
    for (const reads of this.#readsOf(caller)) remember(reads.earlierConflicts, thread, conflict)
  }

  /** Records that a run may start from `id`, which is not the newest checkpoint, or from the very beginning. */
  allowReplay(caller: Caller, place: Place, id: string | undefined): void {
    for (const { foundEmpty, replayed } of this.#readsOf(caller)) {
      if (id === undefined) foundEmpty.delete(nameOf(place))
      else remember(replayed, nameOf(place, id), true)
    }
  }

  foundEmpty(caller: Caller, place: Place): void {
    for (const { foundEmpty } of this.#readsOf(caller)) remember(foundEmpty, nameOf(place), true)
  }

  foundHead({ metadata }: Caller, place: Place, id: string): void {
    const run = metadata && this.#byRun.get(metadata)
    if (run) remember(run.own, nameOf(place, id), true)
  }

  foundWriter({ metadata }: Caller, { thread, ns }: Place, version: number): void {
    const run = metadata && this.#byRun.get(metadata)
    if (run && ns === '') remember(run.writerVersions, thread, version)
  }

  /** The id of the caller's run, and the version of the writer's key that it has read, unless the caller may branch. */
  writerOf({ metadata }: Caller, { thread, ns }: Place): { readonly id: string; readonly version: number } | undefined {
    const run = metadata && this.#byRun.get(metadata)
    const version = ns === '' && run?.replayed.size === 0 ? run.writerVersions.get(thread) : undefined
    return run && version !== undefined ? { id: run.id, version } : undefined
  }

  /** Whether `head` shows that another run has overtaken the caller's, whose next checkpoint will be rejected. */
  isOvertaken({ metadata }: Caller, place: Place, head: string): boolean {
    const run = metadata && this.#byRun.get(metadata)
    return run ? place.ns === '' && run.replayed.size === 0 && !run.own.has(nameOf(place, head)) : false
  }

  wrote(caller: Caller, place: Place, id: string): void {
    this.foundHead(caller, place, id)
    if (place.ns !== '') remember(this.#ownInSubgraphs, nameOf(place, id), true)
  }

  /** Whether a checkpoint may follow `parent` while `head` is the newest one. */
  mayBranch(caller: Caller, place: Place, parent: string | undefined, head: string): boolean {
    // Allow a branch from a subgraph's checkpoint that this saver wrote, because one run may call a subgraph several
    // times in parallel. A conflict between two runs of this saver is still detected in the root namespace.
    if (this.#ownInSubgraphs.has(nameOf(place, head))) return true
    const [{ foundEmpty, replayed }] = this.#readsOf(caller)
    return parent === undefined ? !foundEmpty.has(nameOf(place)) : replayed.has(nameOf(place, parent))
  }

  /**
   * Records a conflict. LangGraph drops the error of a subgraph's checkpoint if the subgraph then interrupts, and the
   * thread would later resume from another run's state. The run's writes to the root namespace therefore fail too.
   * An aborted subgraph cannot interrupt any more, and its conflict must not reject the next run.
   */
  rejected({ signal }: Caller, { thread, ns }: Place, conflict: Error): void {
    if (ns !== '' && !signal?.aborted) remember(this.#subgraphConflicts, thread, conflict)
  }

  /** Throws the conflict that a subgraph has met since the caller's run began, if `place` is the root namespace. */
  checkSubgraphs(caller: Caller, { thread, ns }: Place): void {
    const conflict = ns === '' ? this.#subgraphConflicts.get(thread) : undefined
    if (conflict !== undefined && conflict !== this.#readsOf(caller)[0].earlierConflicts.get(thread)) throw conflict
  }

  /** The records that a read of the caller joins. The first one judges the caller's writes. */
  #readsOf({ metadata }: Caller): readonly [Reads, ...Reads[]] {
    const own = metadata && this.#byRun.get(metadata)
    return own ? [own, this.#ofAll] : [this.#ofAll]
  }
}

export function nameOf({ thread, ns }: Place, id = ''): string {
  return JSON.stringify([String(thread), ns, id])
}

export function remember<T>(table: Map<string, T>, name: string, value: T): void {
  table.delete(name)
  table.set(name, value)
  if (table.size > MAX_ENTRIES) table.delete(table.keys().next().value!)
}
