// A state whose changes are reported to listeners.

/** @internal */
export class Observable<State> {
  #value: State
  #listeners: Set<(state: State) => void> | undefined

  constructor(value: State) {
    this.#value = value
  }

  get value(): State {
    return this.#value
  }

  get hasListeners(): boolean {
    return (this.#listeners?.size ?? 0) > 0
  }

  /** Each listener runs in a microtask of its own, so it sees all changes in order, even those that it causes. */
  set(value: State): void {
    if (value === this.#value) return
    this.#value = value
    for (const listener of this.#listeners ?? [])
      void Promise.resolve().then(() => this.#listeners!.has(listener) && listener(value))
  }

  /** Returns a function that ends the calls. An error of a listener becomes an unhandled rejection. */
  listen(listener: (state: State) => void): () => void {
    ;(this.#listeners ??= new Set()).add(listener)
    return () => void this.#listeners!.delete(listener)
  }
}
