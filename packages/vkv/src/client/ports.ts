// The platform services that the clients of vKV need besides a clerk. Node and the simulator each supply their own.
import type { AbortSignalLike, TextPort } from '@coppice/protocol'

/** An abort signal, and the function that aborts it. */
export interface AbortHandle {
  readonly signal: AbortSignalLike
  abort(reason: unknown): void
}

/** The platform services that the store's clients need. The simulator passes its own. */
export interface KvPorts {
  readonly text: TextPort
  /**
   * Creates the signal of a lock or a session; the default is a plain one (client/calls/abort.ts). The signal must call
   * `look`, which aborts it if it has expired, before it reports its state. Node supplies a native signal that does so.
   */
  readonly newAbort?: ((look: () => void) => AbortHandle) | undefined
  /** The default name of this process's sessions. */
  readonly processName?: string | undefined
  /**
   * Keeps the process alive while a call waits with no request in flight. Returns a function that lets the process exit
   * again.
   */
  readonly hold?: (() => () => void) | undefined
}
