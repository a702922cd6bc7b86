// The platform services that the clients of vKV need besides a clerk. Node and the simulator each supply their own.
import type { AbortSignalLike, TextPort } from '@coppice/protocol'
import type { AsyncContext } from '@coppice/clerk/core'

/** An abort signal, and the function that aborts it. */
export interface AbortHandle {
  readonly signal: AbortSignalLike
  abort(reason: unknown): void
}

/** The platform services that the store's clients need. The simulator passes its own. */
export interface KvPorts {
  readonly text: TextPort
  /**
   * Creates the abort signal of a lock or a session. The signal must call `look` before it reports whether it is
   * aborted; `look` aborts the signal if the lock or session has expired. The default is the minimal signal in
   * client/calls/abort.ts. On Node, a native signal with this behaviour is supplied.
   */
  readonly newAbort?: ((look: () => void) => AbortHandle) | undefined
  /** @internal Lets a drain recognize the calls of work that has started during it. */
  readonly newContext?: (<Value>() => AsyncContext<Value>) | undefined
  /** The default name of this process's sessions. */
  readonly processName?: string | undefined
  /** The default of the option `suspend`. */
  readonly suspend?: boolean | undefined
  /**
   * Keeps the process alive while a call waits with no request in flight. Returns a function that lets the process exit
   * again.
   */
  readonly hold?: (() => () => void) | undefined
}
