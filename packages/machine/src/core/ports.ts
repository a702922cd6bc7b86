// The services that a machine needs from its host process.
import type { BytesPort, DeployedCode, Index, Millis } from '@coppice/protocol'
import type { Outcomes } from '@coppice/replica'
import type { LogRules } from './replay/log-rules.ts'

/** The replacements for the clock and the randomness of the host. */
export interface Sources {
  readonly now: Millis
  random(): number
  /** Identifies the command among those of all groups. */
  readonly unique?: string
}

/**
 * Describes the user code that is running under a guard, which blocks nondeterministic calls. One scope can be reused
 * for several commands in a row.
 */
export interface GuardScope {
  /** The name of the running command, for error messages. */
  name: string
  readonly rules: LogRules
  /** True for commands, queries and upgrades, as opposed to `initial` and the validation of requests. */
  readonly runsTasks?: boolean
  /** Undefined where user code may read neither the clock nor random numbers. */
  sources?: Sources | undefined
  /** Set by the guard when user code creates a promise. */
  hasCreatedPromise: boolean
  /**
   * The error from the first forbidden call, such as `Date.now()`. The command fails with this error even if user code
   * catches it.
   */
  forbidden?: Error | undefined
  /** The name of the first forbidden function that was called in this scope. */
  forbiddenName?: string | undefined
}

/** Runs user code with clocks, randomness, timers and the network disabled. */
export interface Guard {
  <T>(scope: GuardScope, run: () => T): T
  /**
   * Returns true if the JavaScript engine created the error. The message of such an error may differ between Node.js
   * versions.
   */
  isEngineError(error: unknown): boolean
  /** Within user code, runs a schema in this time zone instead of UTC. */
  inTimeZone<T>(zone: string | undefined, parse: () => T): T
}

/** The budget that a command has exceeded. `host` means that the whole server has died repeatedly while it ran. */
export type Overrun = 'time' | 'memory' | 'host'

export interface Budget {
  readonly limitMs: Millis
  /** If true, the task may use as much memory as the process can spare, instead of the usual limit for one command. */
  readonly usesWholeHeap: boolean
  /** True if the task may be refused because earlier runs of it have ended with the server. */
  readonly mayBlame: boolean
  /** Returns whether a task was running when the batch was interrupted. */
  readonly stage: () => 'running' | 'idle'
}

/** Enforces time and memory limits, which are not deterministic. */
export interface Watchdog {
  /** Runs a batch of tasks, and may interrupt it at any instruction if a task exceeds the budget. */
  run(batch: () => void, budget: Budget): Overrun | undefined
  /**
   * For a watchdog that ends the process instead: called before each task, with the task's budget if it has one.
   * Returns the limit with which this task has ended an earlier process, in which case it must not run again.
   */
  begin?(
    task: { readonly index: Index | undefined; readonly part: number; retryKey(): string },
    budget?: Budget,
  ): Overrun | undefined
  /** Called when the running task starts to store its changes, which gets extra time. */
  readonly beginStoring?: () => void
  /** See `TaskScope.untimed`. */
  readonly untimed?: <T>(work: () => T) => T
  /** A monotonic clock. */
  now(): Millis
  /** Returns true if the heap is too full for the state to grow. */
  isHeapFull(): boolean
  /**
   * The time limit that the operator has set for entries before log format 5. The primary that first ran those entries
   * applied no limit.
   */
  readonly legacyLimitMs: Millis | undefined
  /**
   * The requests that recently exceeded a limit, keyed by `Task.retryKey`. The map survives a reload of the state, so
   * that a retry of such a request fails at once instead of stalling the process again.
   */
  readonly overruns: Map<string, { readonly overrun: Overrun; readonly expiresAt: Millis }>
}

/** Implements `Supervision.code`, given `MachineVersions.stepSources`. */
export type Identify = (stepSources: readonly number[]) => DeployedCode | undefined

export interface MachinePorts {
  readonly bytes: BytesPort
  readonly guard: Guard
  /** Undefined in a simulation, where a real clock would make runs unrepeatable. */
  readonly watchdog: Watchdog | undefined
  /** Logs a programming error in a command, with its stack trace. */
  readonly report: (message: string) => void
  /** Returns an unpredictable number in [0, 1). Undefined in a simulation, where the log seeds the random numbers. */
  readonly random?: (() => number) | undefined
  /**
   * Overrides `Transaction.maxDrafts`, the number of copy-on-write views that a command keeps, so that tests can reach
   * that limit with small states.
   */
  readonly maxDrafts?: number
  /** Development mode: reloads the state from a snapshot at random points. */
  readonly isDevelopment: boolean
  /**
   * Runs every command twice and fails it if the runs differ, because a seed must always give the same simulation. Also
   * detects every write in a query.
   */
  readonly isSimulation?: boolean
  readonly identify?: Identify | undefined
  /** See `Outcomes.retain`. */
  readonly retain?: Outcomes['retain'] | undefined
}
