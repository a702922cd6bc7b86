// The services that a machine needs from its host process.
import type { BytesPort, Millis } from '@coppice/protocol'

/** The user code that runs under a guard. One guard can cover several commands in a row. */
export interface GuardScope {
  /** The name of the running command, for error messages. */
  name: string
  /** True for entries before log format 5, which use the host's time zone and locale. */
  readonly isLegacy: boolean
  /** Set by the guard when user code creates a promise. */
  hasCreatedPromise: boolean
  /** The error of the first forbidden call. It fails the command even if user code catches it. */
  forbidden?: Error | undefined
}

/** Runs user code with clocks, randomness, timers and the network disabled. */
export interface Guard {
  <T>(scope: GuardScope, run: () => T): T
  /** Returns true if the JavaScript engine created the error, whose message may then differ between versions. */
  isEngineError(error: unknown): boolean
}

/** The budget that a command has exceeded. */
export type Overrun = 'time' | 'memory'

export interface Budget {
  readonly limitMs: Millis
  /** Allows as much memory as the process can give, instead of one command's share. */
  readonly usesWholeHeap: boolean
  /** Returns what the interrupted task was doing. Storing a command's changes gets extra time. */
  readonly stage: () => 'running' | 'storing' | 'idle'
}

/** Enforces time and memory limits, which are not deterministic. */
export interface Watchdog {
  /**
   * Runs `task`, and interrupts it at any instruction if it exceeds the budget. An interrupted task may be called
   * again.
   */
  run(task: () => void, budget: Budget): Overrun | undefined
  /** A monotonic clock. */
  now(): Millis
  /** Returns true if the heap is too full for the state to grow. */
  isHeapFull(): boolean
  /** The operator's time limit for entries before log format 5, which no primary has run under a limit. */
  readonly legacyLimitMs: Millis | undefined
  /** Recent overruns by request. The map outlives a reload, so a retried request does not stall the process again. */
  readonly overruns: Map<string, { readonly overrun: Overrun; readonly expiresAt: Millis }>
}

export interface MachinePorts {
  readonly bytes: BytesPort
  readonly guard: Guard
  /** Undefined in a simulation, where a real clock would make runs unrepeatable. */
  readonly watchdog: Watchdog | undefined
  /** Logs a programming error in a command, with its stack trace. */
  readonly report: (message: string) => void
  /** Called when a command has stored an object below `path` that the state also contains elsewhere. */
  readonly onAlias?: ((command: string, path: string) => void) | undefined
  /** Overrides the number of drafts that a command keeps, so that tests reach it with small states. */
  readonly maxDrafts?: number
  /** Development mode: runs every command twice, and reloads the state from a snapshot at random points. */
  readonly isDevelopment: boolean
}
