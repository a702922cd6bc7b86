// Refuses the options that a call would otherwise ignore. A misspelt `idempotencyKey` would pay twice, and an undefined
// `ifVersion` would write without its condition.
import { CoppiceError } from '../contracts/errors.ts'

/**
 * Throws INVALID_ARGUMENT, and names the call `what`, unless `options` is undefined or an object whose names are all
 * `known`. `narrowing` has the conditions and bounds, which must not be undefined if they are present, each with the value
 * that the caller may have meant.
 */
export function checkOptions(
  options: object | undefined,
  known: ReadonlySet<string>,
  what: string,
  narrowing?: ReadonlyMap<string, string>,
): void {
  if (options === undefined) return
  if (typeof options !== 'object' || options === null || Array.isArray(options))
    throw refusal(`${what}: options must be an object, not ${kindOf(options)}`)
  for (const name in options) {
    if (!known.has(name)) throw refusal(`${what}: unknown option "${name}"; the options are ${[...known].join(', ')}`)
    if ((options as Record<string, unknown>)[name] === undefined && narrowing?.has(name) === true)
      throw refusal(`${what}: ${name} is undefined; leave the option out, or pass ${narrowing.get(name)}`)
  }
}

/** Returns the options without those that are undefined, for a caller whose own options are all optional. */
export function definedOptions<T extends object>(options: T): { [Name in keyof T]?: Exclude<T[Name], undefined> } {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as never
}

/** Describes the type of a value for an error message. */
export function kindOf(value: unknown): string {
  return typeof value === 'object' ? Object.prototype.toString.call(value).slice(8, -1) : typeof value
}

function refusal(message: string): CoppiceError {
  return new CoppiceError(message, { code: 'INVALID_ARGUMENT', outcome: 'not-applied' })
}
