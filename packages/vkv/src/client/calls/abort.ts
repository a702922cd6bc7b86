// AbortSignal and AbortController for platforms without them.
import type { AbortSignalLike } from '@coppice/protocol'
import type { AbortHandle } from '../ports.ts'

class PlainSignal implements AbortSignalLike {
  reason: unknown = undefined
  #aborted = false
  readonly #look: (() => void) | undefined
  readonly #listeners = new Set<() => void>()

  constructor(look: (() => void) | undefined) {
    this.#look = look
  }

  get aborted(): boolean {
    this.#look?.()
    return this.#aborted
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.add(listener)
  }
  removeEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.delete(listener)
  }
  abort(reason: unknown): void {
    if (this.#aborted) return
    this.#aborted = true
    this.reason = reason
    const listeners = [...this.#listeners]
    this.#listeners.clear()
    for (const listener of listeners) listener()
  }
}

/** Creates its signal on first use. Most holders never look at theirs, and a native signal and an error are expensive. */
export class LazyAbort {
  readonly #create: () => AbortHandle
  #handle: AbortHandle | undefined
  #reason: (() => unknown) | undefined

  constructor(create: () => AbortHandle) {
    this.#create = create
  }

  get isAborted(): boolean {
    return this.#reason !== undefined
  }

  get signal(): AbortSignalLike {
    if (this.#handle === undefined) {
      this.#handle = this.#create()
      if (this.#reason !== undefined) this.#handle.abort(this.#reason())
    }
    return this.#handle.signal
  }

  abort(reason: () => unknown): void {
    if (this.isAborted) return
    this.#reason = reason
    this.#handle?.abort(reason())
  }
}

/**
 * Creates a minimal abort controller. `look` is called whenever the signal's `aborted` is read, and may abort the
 * signal at that moment.
 */
export function plainAbort(look?: () => void): AbortHandle {
  const signal = new PlainSignal(look)
  return { signal, abort: (reason) => signal.abort(reason) }
}
