// The building blocks of the schemas of HTTP replies, and the check of a reply. The peer may run another release, so a
// reply may have unknown fields, and a field that a release adds must be optional.
import * as z from 'zod/mini'
import type { ConfigState, Configuration } from '../cluster/config-state.ts'
import type { ProcessStatus } from '../messages/with-clients.ts'

export type ReplySchema = z.ZodMiniType

/** The type of the replies that fit a schema. */
export type Fitting<Schema> = DeepReadonly<z.output<Schema>>
/** The messages of the wire protocol keep their own types. */
type DeepReadonly<T> = T extends ProcessStatus | ConfigState | Configuration
  ? T
  : T extends object
    ? { readonly [K in keyof T]: DeepReadonly<T[K]> }
    : T

/** An object schema that is built at its first use, because most processes check few replies or none. */
export function object<Shape extends z.core.$ZodShape>(shape: () => Shape) {
  return z.lazy(() => z.object(shape()))
}

export const text = z.string()
export const texts = z.array(text)
/** A measurement. JSON writes Infinity and NaN as null, and one such value must not invalidate a whole report. */
export const figure = z.nullable(z.number()) as unknown as z.ZodMiniNumber<number>

/** One of a set of names that a later release may extend. */
export function label<Name extends string>(): z.ZodMiniType<Name> {
  return text as z.ZodMiniType<string> as z.ZodMiniType<Name>
}

/** Describes the first place at which `value` does not fit. Unknown fields fit, even where the schema is strict. */
export function misfitOf(schema: ReplySchema, value: unknown): string | undefined {
  const issue = schema.safeParse(value).error?.issues.find(({ code }) => code !== 'unrecognized_keys')
  return issue && describeIssues([issue])
}

export function describeIssues(issues: readonly Pick<z.core.$ZodIssue, 'path' | 'message'>[]): string {
  return issues.map(({ path, message }) => (path.length === 0 ? message : `${path.join('.')}: ${message}`)).join('; ')
}
