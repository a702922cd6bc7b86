// Completes the input of a client that has an older version of the machine.
//
// A client sends the output of its own schema. Parsing that again would apply a transformation twice, so the replica
// takes only the properties that the running version's schema adds, such as the default of a new field.
import { copyOf } from './data/copy.js'
import { isObject, isPlain, putOwn } from './data/data.js'
import { parseInput, type AnyDefinition, type InputSchema } from './definition.js'

/** Returns the schema of a command or query, unless no client can have an older one. */
export const upgradedSchema = (
  { version }: AnyDefinition,
  call: { readonly schema: InputSchema | undefined } | undefined,
): InputSchema | undefined => (version > 1 ? call?.schema : undefined)

/** Adds the missing properties to `input` in place, and returns it. */
export function withDefaults(schema: InputSchema | undefined, input: unknown): unknown {
  if (schema === undefined || (input !== undefined && !isObject(input))) return input
  // Some schemas modify their argument.
  const result = parseInput(schema, copyOf(input))
  return 'value' in result ? complete(input, result.value) : input
}

function complete(input: unknown, parsed: unknown): unknown {
  if (input === undefined) return parsed
  if (Array.isArray(input) && Array.isArray(parsed) && input.length === parsed.length)
    input.forEach((each, i) => (input[i] = complete(each, parsed[i])))
  else if (isObject(input) && isObject(parsed) && isPlain(input) && isPlain(parsed)) {
    const object = input as Record<string, unknown>
    for (const [name, each] of Object.entries(parsed))
      putOwn(object, name, complete(Object.hasOwn(object, name) ? object[name] : undefined, each))
  }
  return input
}
