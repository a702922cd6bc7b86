// Types that let the compiler infer a machine's state from `initial`, and reject mistakes in a definition.
import type { Command, Query } from './core/definition.ts'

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
 * The type of the state as commands see it. An initial value of `[]`, `{}`, `new Set()` or `null` does not reveal the
 * type of later values. Such a property is therefore typed with `any`, unless `initial` declares its return type.
 */
export type Widened<State> = [State] extends [null | undefined]
  ? Any
  : [State] extends [never[]]
    ? Any[]
    : Same<State, Set<unknown>> extends true
      ? Set<Any>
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

/** True if two types are identical. Mutual assignability would also hold between `any` and every type. */
export type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false

/**
 * The type of the state during an upgrade. A property whose type is the same before and after the upgrade keeps that
 * type. All other properties are `any`, because the step may convert, add or delete them.
 */
export type Upgrading<Before, After> =
  Same<Before, After> extends true
    ? 0 extends 1 & Before
      ? Any
      : Before & Record<string, Any>
    : [Before, After] extends [Iterable<unknown>, unknown] | [unknown, Iterable<unknown>]
      ? Any
      : unknown extends Before
        ? Any
        : {
            [Name in keyof Before | keyof After]: Name extends keyof Before & keyof After
              ? Same<Before[Name], After[Name]> extends true
                ? Before[Name]
                : Any
              : Any
          } & Record<string, Any>

/**
 * Types the argument of the upgrade step that produces `Version`, provided that the previous version is passed to
 * `defineMachine`. The arguments of other steps cannot be inferred. A step can also declare its argument's type.
 */
export interface InferredUpgrade<Version extends number, Previous, State> {
  readonly version: Version
  readonly upgrade?: NoInfer<
    number extends Version
      ? unknown
      : { readonly [To in Version]?: ((state: Upgrading<Previous, Widened<State>>) => unknown) | CallableFunction }
  >
}
