// Shared listeners for AbortSignals. A service often passes one shutdown signal to everything that it starts, and Node
// searches all listeners of a signal whenever one is added. This module therefore adds only one listener to each signal,
// however many calls share the signal, and removes the listener when the last of those calls ends.
import type { AbortSignalLike } from '../contracts/ports.ts'

interface Shared {
  /** The listeners, in the order of registration. */
  readonly waiting: Set<{ readonly listener: () => void }>
  readonly onAbort: () => void
}

const sharedBySignal = new WeakMap<AbortSignalLike, Shared>()

const nothing = (): void => undefined

/**
 * Calls `listener` when the signal is aborted, and returns a function that unregisters the listener. The listener is
 * never called if there is no signal or if the signal has already been aborted.
 */
export function whenAborted(signal: AbortSignalLike | undefined, listener: () => void): () => void {
  if (signal === undefined || signal.aborted) return nothing
  const shared = sharedBySignal.get(signal) ?? share(signal)
  const one = { listener }
  shared.waiting.add(one)
  return () => {
    if (!shared.waiting.delete(one) || shared.waiting.size > 0) return
    sharedBySignal.delete(signal)
    signal.removeEventListener('abort', shared.onAbort)
  }
}

function share(signal: AbortSignalLike): Shared {
  const waiting: Shared['waiting'] = new Set()
  const onAbort = (): void => {
    sharedBySignal.delete(signal)
    signal.removeEventListener('abort', onAbort)
    // A listener may remove other listeners.
    for (const one of waiting) {
      waiting.delete(one)
      one.listener()
    }
  }
  const shared = { waiting, onAbort }
  sharedBySignal.set(signal, shared)
  signal.addEventListener('abort', onAbort)
  return shared
}
