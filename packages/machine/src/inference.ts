// Types that let the compiler infer a machine's state from `initial`, and reject mistakes in a definition.
import type { Command, Query } from './core/definition.js'

// oxlint-disable-next-line typescript/no-explicit-any
type Any = any

/** The result of a command or a query, which must not be a promise. */
export type Synchronous<Output> = Output &
  (0 extends 1 & Output
    ? unknown
    : [Extract<Output, PromiseLike<unknown>>] extends [never]
      ? unknown
      : { error: 'a command or query cannot be async: use context.emit() for asynchronous work' })

/**
 * The state as commands see it. `[]`, `{}` or `null` in `initial` says nothing about later values, so the type of such
 * a property becomes `any` unless `initial` has a return type.
 */
export type Widened<State> = [State] extends [null | undefined]
  ? Any
  : [State] extends [never[]]
    ? Any[]
    : [State] extends [Record<string, unknown>]
      ? [keyof State] extends [never]
        ? Record<string, Any>
        : { [Name in keyof State]: Widened<State[Name]> }
      : State

/**
 * Gives unannotated commands and queries the state's type, and gives timers the names of the commands. The second
 * member of each union accepts a function that declares its own state type.
 */
export interface Inferred<State, Names extends string> {
  readonly commands: {
    readonly [Name in Names]: Command<NoInfer<Widened<State>>, Any, unknown, Any, NoInfer<Names>> | { run: object }
  }
  readonly queries?: Readonly<Record<string, Query<NoInfer<Widened<State>>, Any, unknown> | { look: object }>>
}

/**
 * An upgrade step. Its argument has the state type of the previous version if that is passed to `defineMachine`, and
 * of the new version otherwise. All other properties are `any`. A step can also declare its argument's type.
 */
export type InferredUpgrade<Previous, State> =
  ((before: Widened<unknown extends Previous ? State : Previous> & Record<string, Any>) => unknown) | CallableFunction
