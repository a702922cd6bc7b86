// AbortSignal and AbortController for platforms without them.
import type { AbortSignalLike } from '@coppice/protocol'
import type { AbortHandle } from '../ports.js'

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

/**
 * Creates a minimal abort controller. `look` is called whenever the signal's `aborted` is read, and may abort the
 * signal at that moment.
 */
export function plainAbort(look?: () => void): AbortHandle {
  const signal = new PlainSignal(look)
  return { signal, abort: (reason) => signal.abort(reason) }
}
