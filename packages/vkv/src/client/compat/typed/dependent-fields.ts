// Finds the fields of a schema's output that depend on given inputs, by comparing outputs with and without a stand-in.
import type { ValuePath } from '../../values/invalid-value.js'
import { differencesOf } from '../../values/same-value.js'
import { parseData, unlessRejected, type Parse } from '../../values/schema.js'
import { isObject, partAt } from '../../values/value-paths.js'
import { nameOf, withPart, withParts } from './path-groups.js'
import { placeholder } from './placeholder.js'
import { outputOf, type Pipe } from './schema-parts.js'

/** Returns undefined if a stand-in makes the schema throw, or a getter or a `toJSON` of its output. */
function comparedWith(read: unknown, run: () => unknown) {
  try {
    const value = run()
    return { value, differences: differencesOf(read, value) }
  } catch {
    return undefined
  }
}

/** Returns the output for the stored form with other parts at `paths`, and where it differs from `read`. */
export const outputWith = (
  parse: Parse<unknown>,
  { json, read }: { readonly json: string; readonly read: unknown },
  paths: readonly ValuePath[],
  make: () => unknown,
) => comparedWith(read, () => parseData(parse, withParts(JSON.parse(json), paths, make)))

/**
 * Returns the paths of the output that change if the transforms get a placeholder for these similar inputs, or one of
 * their declared values. Validation would reject the placeholder, so it is inserted after that stage.
 */
export function dependentFields(pipes: readonly Pipe[], json: string, inputs: readonly ValuePath[]): ValuePath[] {
  const stored: unknown = JSON.parse(json)
  const found: ValuePath[] = []
  const examined = new Set<string>()
  for (const input of inputs)
    for (let depth = 0; depth < input.length; depth++) {
      const [outer, inner, name] = [input.slice(0, depth), input.slice(depth), nameOf(input)]
      // In a list that one transform gets as a whole, the first element stands for the others.
      const id = JSON.stringify([outer, name])
      if (examined.has(id)) continue
      examined.add(id)
      for (const pipe of pipes.filter(({ fields }) => fields.has(name))) {
        // A transform may modify its argument, so each run gets a new one.
        const run = (change: (validated: object) => unknown) => {
          const validated = unlessRejected(() =>
            parseData(pipe.in.parse, JSON.parse(JSON.stringify(partAt(stored, outer) ?? null))),
          )
          return isObject(validated) ? outputOf(pipe.out, change(validated)) : undefined
        }
        const plain = run((validated) => validated)
        if (plain === undefined) continue
        for (const part of [placeholder(), ...pipe.fields.get(name)!]) {
          const other = run((validated) => withPart(validated, inner, part))
          const compared = other && comparedWith(plain.value, () => other.value)
          for (const path of compared?.differences ?? []) found.push([...outer, ...path])
        }
      }
    }
  return found
}
