// Tracks the queries that may have seen the state after the newest applied log entry. A query may have seen that state
// if the log so far contains all commands that completed before the query started, and no command that started after
// the query completed. Each query is therefore evaluated after only a few entries, instead of after all of them.
import type { RecordedCall } from './recorded-clerk.js'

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
  /** The latest start among the commands that have been applied. */
  #latest = -1

  /** `calls` must be in order of their start. */
  constructor(calls: readonly RecordedCall[]) {
    const answered = calls.filter(({ answer }) => answer !== undefined)
    this.#queries = answered.filter(({ kind }) => kind === 'query')
    this.#commands = answered.filter(({ kind }) => kind === 'command').sort((a, b) => a.ended - b.ended)
    for (const { kind, asked, begun } of calls) if (kind === 'command') this.#begun.set(asked, begun)
    this.#openMore()
  }

  /** The next entry is this command. */
  did(asked: string): void {
    this.#done.add(asked)
    this.#latest = Math.max(this.#latest, this.#begun.get(asked) ?? -1)
    this.#openMore()
  }

  /**
   * `isFound` returns whether a query's answer has been matched to a state. An unmatched query is evaluated until the
   * end of the log, in case it wrongly saw a later state.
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
