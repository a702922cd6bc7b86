// How log formats 5 and 6 add defaults to an input: only in objects and arrays, whose elements are paired by position.
import { copyOf } from '../data/copy.ts'
import { isObject, isPlain, putOwn } from '../data/data.ts'
import { parseInput, type InputSchema } from '../definition.ts'

export function withPlainDefaults(schema: InputSchema | undefined, input: unknown): unknown {
  if (schema === undefined || (input !== undefined && !isObject(input))) return input
  // Parse a copy, because some schemas modify their argument.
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
