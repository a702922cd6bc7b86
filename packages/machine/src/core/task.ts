// A task is one run of user code: a command, a query or an upgrade.
import type { Index, Millis } from '@coppice/protocol'
import type { GuardScope, Overrun } from './ports.ts'
import type { Commit } from './state/commit.ts'

/** The position of a command in the log. One entry can run several commands, such as timers. */
export interface Position {
  readonly index: Index
  /** The position of this command among the commands of its entry, starting at 0. */
  readonly part: number
  /** Seeds `context.random()`. */
  readonly nonce: number
  readonly elapsedMs: Millis
}

export interface PublishedBytes {
  readonly stream: number
  readonly topic: string
  readonly payload: Uint8Array
}

/** The result of one run of a task. The state is unchanged until `commit` is applied. */
export interface Outcome {
  readonly reply: Uint8Array
  /** Undefined if the task has failed or has changed nothing. */
  readonly commit?: Commit | undefined
  /** The encoding of `commit`, from log format 7 on. */
  readonly patch?: Uint8Array | undefined
  /** The whole next state, which an upgrade can have instead of a commit. */
  readonly image?: readonly Uint8Array[]
  readonly published?: readonly PublishedBytes[]
  /** The limit that the task has exceeded. */
  readonly overrun?: Overrun
  /** A programming error, for the replica's log. */
  readonly report?: string | undefined
  /**
   * True if another replica might not fail in the same way. Log formats 5 and 6 record such a failure as an abort.
   */
  readonly isLocal?: boolean
  /** True if the engine has thrown a RangeError, as it does for a stack overflow. */
  readonly mayHaveOverflowed?: boolean
  /**
   * True if the entry has exceeded a limit on this replica, although the log records no abort by a primary. Such an
   * entry blocks the group.
   */
  readonly isPoisoned?: boolean
}

/** The guard's scope, with the progress of the running task. */
export interface TaskScope extends GuardScope {
  readonly beginStoring: (() => void) | undefined
  /** Runs work of Coppice that grows with the state. The task's time limit starts again afterwards. */
  readonly untimed: <T>(work: () => T) => T
  stage: 'running' | 'idle'
}

export interface Task {
  readonly name: string
  /** The log entry, or undefined for a query. */
  readonly index: Index | undefined
  /** Numbers the commands of one entry. */
  readonly part: number
  readonly limitMs: Millis
  /** True for an upgrade, which may need as much memory as the state has. */
  readonly isLarge?: boolean
  /** Identifies the request when a client retries it. */
  retryKey(): string
  /** Whether the state grows if the task succeeds, whatever the task itself changes. */
  readonly addsData?: (() => boolean) | undefined
  /** Runs the user code. Has no side effects, so it can be interrupted and repeated. */
  attempt(scope: TaskScope): Outcome
}
