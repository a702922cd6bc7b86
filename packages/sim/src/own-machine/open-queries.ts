// Tracks the queries that may have seen the state after the newest applied log entry. Two conditions must hold for such
// a query. The applied log contains all commands that completed before the query started, and it contains no command
// that started after the query completed. Each query is therefore evaluated after only a few entries, instead of after
// every entry.
import type { RecordedCall } from './recorded-clerk.ts'

export class OpenQueries {
  /** The answered queries, in order of their start. */
  readonly #queries: readonly RecordedCall[]
  /** The answered commands, in order of their completion. */
  readonly #commands: readonly RecordedCall[]
  readonly #begun = new Map<string, number>()
  readonly #done = new Set<string>()
  readonly #open = new Set<RecordedCall>()
  #nextQuery = 0
  #nextCommand = 0
  /** The start position of the applied command that was started last. */
  #latest = -1

  /** `calls` must be in order of their start. */
  constructor(calls: readonly RecordedCall[]) {
    const answered = calls.filter(({ answer }) => answer !== undefined)
    this.#queries = answered.filter(({ kind }) => kind === 'query')
    this.#commands = answered.filter(({ kind }) => kind === 'command').sort((a, b) => a.ended - b.ended)
    for (const { kind, asked, begun } of calls) if (kind === 'command') this.#begun.set(asked, begun)
    this.#openMore()
  }

  /** Records that this command has been applied as the next log entry. */
  did(asked: string): void {
    this.#done.add(asked)
    this.#latest = Math.max(this.#latest, this.#begun.get(asked) ?? -1)
    this.#openMore()
  }

  /**
   * Calls `isFound` for each query that may have seen the current state. `isFound` returns whether the query's answer
   * has matched some state so far. An unmatched query is evaluated until the end of the log, in case it wrongly saw a
   * later state.
   */
  look(isFound: (query: RecordedCall) => boolean): void {
    for (const query of this.#open) if (isFound(query) && query.ended < this.#latest) this.#open.delete(query)
  }

  #openMore(): void {
    while (this.#done.has(this.#commands[this.#nextCommand]?.asked ?? '')) this.#nextCommand++
    const before = this.#commands[this.#nextCommand]?.ended ?? Infinity
    while ((this.#queries[this.#nextQuery]?.begun ?? Infinity) < before)
      this.#open.add(this.#queries[this.#nextQuery++]!)
  }
}
