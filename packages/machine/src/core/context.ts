// The context, which is the third argument of a command. It provides time, randomness and ids, and schedules work.
import type { Duration, Millis } from '@coppice/protocol'
import type { Data } from './data/data.ts'
import type { Effect, GroupCall } from './root.ts'
import type { Due } from './work/work-index.ts'

/** One of a machine's command names. A value of type `string` is accepted too, and is checked when the command runs. */
export type CommandName<Name extends string, Names extends string> = string extends Name
  ? Name
  : Name extends Names
    ? Name
    : Names

/**
 * The only source of time, randomness and side effects for a command. The methods copy the values that are passed to
 * them.
 */
export interface Context<Names extends string = string> {
  /** The time of the log entry, in milliseconds since 1970. It follows the primary's clock, and never decreases. */
  readonly now: Millis
  /** Returns a uniformly distributed number in [0, 1). Outside `simulate`, it is cryptographically secure. */
  random(): number
  /** Returns a string that is unique within the group, and has 128 random bits. */
  id(): string
  /**
   * Runs a command after `delay`, even across restarts and failovers. A delay of 0 or less means at once. If the command
   * fails, it is retried with backoff. Returns the timer's id for `cancel`.
   */
  after<Name extends string>(delay: Duration, command: CommandName<Name, Names>, input?: Data): string
  /** Runs a command once per `period`, starting one period from now. Returns the timer's id for `cancel`. */
  every<Name extends string>(period: Duration, command: CommandName<Name, Names>, input?: Data): string
  /** Cancels a timer. Returns false if there is no such timer. */
  cancel(timer: string): boolean
  /** Queues an effect for a worker (see `handleEffects`). The effect stays in the state until a worker completes it. */
  emit(name: string, payload?: Data): void
  /**
   * Calls a command of another group's machine, exactly once and in order. `then` names a command of this machine,
   * which receives `{ input, result }` or `{ input, error }`.
   */
  call<Name extends string = string>(
    group: string,
    command: string,
    input?: Data,
    options?: { readonly then?: CommandName<Name, Names> },
  ): void
  /** Sends a value to the clients that watch `topic`, if the command succeeds. */
  publish(topic: string, value?: Data): void
}

/** The change streams of a machine: published values, and notifications of new effects. */
export const STREAM_PUBLISHED = 0
export const STREAM_EFFECTS = 1

/** The context of a built-in command. */
export interface WorkContext extends Pick<Context, 'now' | 'cancel'> {
  /** Returns a string that is unique within the group, and predictable. */
  serial(): string
  retryTimer(timer: string): boolean
  addCall(call: GroupCall, isEnvelope: boolean): void
  addEffect(id: string, effect: Effect): void
  /** See `WorkIndex.nextEffects`. The result does not reflect this command's own changes. */
  nextEffects(names: readonly string[], count: number): readonly Due[]
  /** Returns the size of a value's encoding. */
  sizeOf(value: Data): number
}
