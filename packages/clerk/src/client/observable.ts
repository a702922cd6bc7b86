// A state whose changes are reported to listeners.
import type { ClerkLike } from './api.ts'
import { inContext } from './calls/observed.ts'

export class Observable<State> {
  #value: State
  #listeners: Map<unknown, (state: State) => void> | undefined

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
    for (const [listener, run] of this.#listeners ?? [])
      void Promise.resolve().then(() => this.#listeners!.has(listener) && run(value))
  }

  /** Returns a function that ends the calls. An error of a listener becomes an unhandled rejection. */
  listen(listener: (state: State) => void, owner: Pick<ClerkLike, 'diagnostics'> = {}): () => void {
    ;(this.#listeners ??= new Map()).set(listener, inContext(owner, listener))
    return () => void this.#listeners!.delete(listener)
  }
}
