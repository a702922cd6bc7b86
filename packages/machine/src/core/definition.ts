// The parts of a machine definition, as its author writes them.
import { parseStoredDuration, plainDuration, type Duration, type Millis } from '@coppice/protocol'
import type { Context } from './context.ts'
import { stateError } from './data/data.ts'
import { checkSynchronous } from './run/promises.ts'

/** A schema from zod, valibot, arktype or any other library that implements standardschema.dev. */
export interface InputSchema<Output = unknown, Input = unknown> {
  readonly '~standard': {
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}
type SchemaResult<T> =
  | { readonly value: T; readonly issues?: undefined }
  | { readonly issues: readonly { readonly message: string; readonly path?: readonly unknown[] | undefined }[] }

/**
 * A function that changes the state, exactly once per call, and returns data. Callers pass an `Argument`, which the
 * schema turns into the command's `Input`. `Names` lists the commands that this command can schedule with a timer.
 */
export interface Command<State, Input, Output, Argument = Input, Names extends string = string> {
  readonly schema: InputSchema<Input> | undefined
  readonly run: (state: State, input: Input, context: Context<Names>) => Output
  /** Carries a type for the compiler. It is never set. */
  readonly argumentType?: readonly [Argument]
}

/** A function that reads the state on any replica and returns data. */
export interface Query<State, Input, Output, Argument = Input> {
  readonly schema: InputSchema<Input> | undefined
  readonly look: (state: State, input: Input, context: Pick<Context, 'now'>) => Output
  /** Carries a type for the compiler. It is never set. */
  readonly argumentType?: readonly [Argument]
}

// oxlint-disable-next-line typescript/no-explicit-any
type Any = any

/** A command with any types. */
export type AnyCommand = Command<Any, Any, unknown, Any, Any>
/** A query with any types. */
export type AnyQuery = Query<Any, Any, unknown>

/** The argument of `defineMachine`. */
export interface Definition<
  State,
  Commands extends Readonly<Record<string, { run: object }>>,
  Queries extends Readonly<Record<string, { look: object }>>,
> {
  /** Identifies the machine in a cluster. Letters, digits, `-`, `_` and `.` are allowed. */
  readonly name: string
  /** Must increase with every change to the shape of the state. */
  readonly version: number
  /**
   * Returns the state of a new group.
   *
   * The state differs from plain JavaScript data in these ways, which cause no error:
   * - Inputs, results, effects and published values are copies. A `Buffer` becomes a `Uint8Array`, an array's hole
   *   becomes `undefined`, and an object without a prototype gets one.
   * - Non-enumerable properties are not stored. Nor are the named properties of byte arrays, of regular expression
   *   matches, and of new arrays with more than 64 elements. A new frozen object is stored unfrozen.
   * - Maps, Sets and dates can be instances of subclasses. Copy them with `structuredClone` before you use
   *   `util.isDeepStrictEqual` or `Map.prototype.get.call(map)`. A command fails if it writes with
   *   `Map.prototype.set.call(map, …)` or the like, and a query must not do so.
   * - A query gets a copy of each byte array that it reads, and a property that holds one can be a getter.
   * - A query's write is ignored if it comes from an unbundled library outside strict mode. Only `simulate` reports it.
   */
  readonly initial: () => State
  readonly commands: Commands
  readonly queries?: Queries
  /** Checked after every command and upgrade. If it returns false, the call fails and changes nothing. */
  readonly invariant?: (state: State) => boolean
  /**
   * Upgrade steps, keyed by the version that each step produces. A step changes the previous version's state in place,
   * or returns a new state. The primary runs the steps, and replicates their result.
   *
   * If the module has neither a step nor a definition for a version, the step comes from the last four deployed
   * versions. If the members have stored different steps, the upgrade waits until you add those steps to the module.
   * The state passes unchanged through a version for which no module has a step.
   *
   * Steps that visit more than 50,000 objects run again on a full copy of the state. The copy must fit into the heap
   * and into half the free memory, and the encoded result may have at most 2 GB.
   */
  readonly upgrade?: Readonly<Record<number, Upgrade>>
  /**
   * The CPU time that one command or query may use before it is aborted. An upgrade gets twice as much. The group's
   * other calls wait meanwhile. Default: '3s'.
   *
   * After a query has exceeded a limit, the replica rejects it for five times this period if its input is the same. A
   * timer that has exceeded one runs again after a minute at the earliest. If it keeps crashing the server, it is dead
   * without further retries.
   */
  readonly timeLimit?: Duration
  /**
   * The treatment of a command that stores one object in two places of the state. With 'reject', the command fails with
   * NOT_DATA. With 'copy', later commands see two independent objects. A date is always copied. Default: 'reject'.
   */
  readonly aliases?: 'reject' | 'copy'
}

/** An upgrade step from a state of any type. */
export type Upgrade = (before: Any) => unknown

/** A definition with any types. */
export type AnyDefinition = Definition<
  unknown,
  Readonly<Record<string, AnyCommand>>,
  Readonly<Record<string, AnyQuery>>
>

export const titleOf = ({ name, version }: AnyDefinition): string => `${name}/${version}`

const DEFAULT_TIME_LIMIT_MS = 3_000

/** A stored bundle may have a limit without a unit. */
export const timeLimitOf = ({ timeLimit }: AnyDefinition): Millis =>
  parseStoredDuration(plainDuration(timeLimit ?? DEFAULT_TIME_LIMIT_MS)) || DEFAULT_TIME_LIMIT_MS

/** Returns `table[name]`, ignoring inherited properties such as `toString`. */
export const namedIn = <T>(table: Readonly<Record<string, T>>, name: string): T | undefined =>
  Object.hasOwn(table, name) ? table[name] : undefined

/**
 * Wraps the command `name` for input that no client has validated. When it runs, the wrapper throws if the command does
 * not exist or the input does not match the schema.
 */
export function checkedCommand({ name: machine, version, commands }: AnyDefinition, name: string): AnyCommand {
  const known = namedIn(commands, name)
  const run = (state: unknown, input: unknown, context: Context): unknown => {
    if (known === undefined)
      throw stateError('UNKNOWN_COMMAND', `machine ${machine}/${version} has no command ${JSON.stringify(name)}`)
    checkSynchronous(name, known.run)
    return known.run(state, parsedOrThrow(name, known.schema, input), context)
  }
  return { schema: undefined, run }
}

/** Wraps a query so that the replica parses the input with the schema. Used when the client has sent unparsed input. */
export function parsingQuery(name: string, { schema, look }: AnyQuery): AnyQuery {
  return {
    schema: undefined,
    look: (state, input, context) => look(state, parsedOrThrow(name, schema, input), context),
  }
}

function parsedOrThrow(name: string, schema: InputSchema | undefined, input: unknown): unknown {
  const result = parseInput(schema, input)
  if ('problem' in result) throw stateError('INVALID_ARGUMENT', `${name}: ${result.problem}`)
  return result.value
}

/** Returns the schema's output, or a description of what is wrong with the input. */
export function parseInput(
  schema: InputSchema | undefined,
  input: unknown,
): { readonly value: unknown } | { readonly problem: string; readonly paths?: readonly (readonly unknown[])[] } {
  if (schema === undefined) return input === undefined ? { value: undefined } : { problem: 'it takes no input' }
  const result = schema['~standard'].validate(input)
  if ('then' in result) {
    // Ignore the promise's result: the input is refused in any case, and an unhandled rejection would end the process.
    result.then(undefined, () => undefined)
    return { problem: 'its schema is asynchronous or threw an error, and a machine cannot wait for a promise' }
  }
  if (result.issues === undefined) return { value: result.value }
  const issues = Array.from(result.issues, ({ message, path = [] }) => ({ message, keys: Array.from(path, keyOf) }))
  const problem = issues.map(({ message, keys }) => `${prefixOf(keys)}${message}`).join('; ')
  return { problem, paths: issues.map(({ keys }) => keys) }
}

const keyOf = (part: unknown): unknown =>
  typeof part === 'object' && part !== null ? (part as { key: unknown }).key : part

const prefixOf = (keys: readonly unknown[]): string => (keys.length === 0 ? '' : `${keys.map(String).join('.')}: `)
