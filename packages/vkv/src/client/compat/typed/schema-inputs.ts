// Observes which fields a schema takes as its input, and which of them its output does not carry.
import type { ValuePath } from '../../values/invalid-value.js'
import { differenceOf } from '../../values/same-value.js'
import { parseData, unlessRejected, type Parse } from '../../values/schema.js'
import { hasPart, isObject, partAt } from '../../values/value-paths.js'
import { patternOf, withParts } from './path-groups.js'
import { outputOf, type Pipe } from './schema-parts.js'

/** Libraries look for these to recognize a promise or an instance. */
const NO_FIELDS = new Set(['then', 'toJSON'])

/** Returns the paths that the schema asks for by name, whether they exist or not. Copying all fields does not count. */
export function inputsOf(parse: Parse<unknown>, json: string): ValuePath[] {
  const paths: ValuePath[] = [[]]
  // A schema that cannot read a proxy, as with `structuredClone`, reveals no inputs.
  unlessRejected(() => parseData((value) => parse(observed(value, [], paths)), JSON.parse(json)))
  return paths
}

/**
 * Returns the `inputs` that the stored form lacks, and that the output would not carry under the same path. If there is
 * one, an output is not a complete input: the schema may have derived other fields from it.
 */
export function hiddenInputs(
  parse: Parse<unknown>,
  pipes: readonly Pipe[],
  json: string,
  inputs: readonly ValuePath[],
): ValuePath[] {
  const stored: unknown = JSON.parse(json)
  const absent = inputs.filter((path) => typeof path.at(-1) === 'string' && !hasPart(stored, path))
  if (absent.length === 0) return []
  // A schema carries an undefined field into its output as it would any other.
  const spelledOut = (): unknown => withParts(JSON.parse(json), absent, () => undefined)
  const output = unlessRejected(() => parseData(parse, spelledOut()))
  const carried = new Set(absent.filter((path) => hasPart(output, path)).map(patternOf))
  const input = spelledOut()
  return absent.filter(
    (path) => !carried.has(patternOf(path)) && !pipes.some((pipe) => discards(pipe, input, output, path)),
  )
}

/** Whether `pipe` is the transform of the object that contains `path`, and never looks at that field. */
function discards(pipe: Pipe, input: unknown, output: unknown, path: ValuePath): boolean {
  const [parent, name] = [path.slice(0, -1), path.at(-1)!]
  const validated = outputOf(pipe.in, partAt(input, parent))?.value
  // The field may belong to an alternative of a union that did not match.
  if (!isObject(validated) || !(name in validated || pipe.isUnion)) return false
  let isRead = false
  const watched = new Proxy(validated, {
    has: (target, each) => ((isRead ||= each === name), each in target),
    get: (target, each) => ((isRead ||= each === name), Reflect.get(target, each)),
  })
  const result = outputOf(pipe.out, watched)
  return result !== undefined && !isRead && !differenceOf(result.value, partAt(output, parent))
}

function observed(value: unknown, path: ValuePath, paths: ValuePath[]): unknown {
  if (!isObject(value) || value instanceof Date) return value
  let enumerated = new Set<string>()
  const pathTo = (name: string): ValuePath => [...path, Array.isArray(value) ? Number(name) : name]
  const isField = (name: string | symbol): name is string =>
    typeof name === 'string' &&
    (Array.isArray(value) ? /^\d+$/.test(name) : !(name in Object.prototype) && !NO_FIELDS.has(name))
  let lastName: string | undefined
  // Libraries typically test for a field and then read it.
  const note = (name: string): void => {
    if (name !== lastName) paths.push(pathTo(name))
    lastName = name
  }
  return new Proxy(value, {
    ownKeys: () => {
      enumerated = new Set(Object.keys(value))
      return Reflect.ownKeys(value)
    },
    has: (_, name) => {
      if (isField(name)) note(name)
      return name in value
    },
    get: (_, name) => {
      if (!isField(name)) return Reflect.get(value, name)
      if (!enumerated.delete(name)) note(name)
      return observed(value[name], pathTo(name), paths)
    },
  })
}
