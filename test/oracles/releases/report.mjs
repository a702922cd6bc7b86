// Describes a difference for a person, and reduces its program to the steps that the difference needs.
import { inspect } from 'node:util'
import { differencesOf } from './compare.mjs'
import { schemaText } from './schemas.mjs'

const text = (value) => inspect(value, { depth: null, breakLength: Infinity, compact: true })

function stepText({ id, schema, older, ...rest }) {
  const schemas = [schema && ` with ${schemaText(schema)}`, older && `, from a client with ${schemaText(older)}`]
  return `  step ${id}: ${text(rest)}${schemas.join('')}`
}

function observationText(observation) {
  if (observation === undefined) return 'not observed'
  const { value, ms, calls, note } = observation
  if (calls !== undefined) return `${calls} calls of the schema`
  return `${text(value)}${ms === undefined ? '' : ` (${ms} ms)`}${note === undefined ? '' : `, note: ${text(note)}`}`
}

/** `steps` defaults to the step at which the difference appeared. */
export function describe(difference, older, newer, steps = [difference.step ?? []].flat()) {
  const { kind, seed, clients: _clients, steps: _steps, ...settings } = difference.program
  return [
    `${kind} ${seed}: ${difference.id}, in ${text(settings)}`,
    ...steps.map(stepText),
    `  ${older.name}: ${observationText(difference.older)}`,
    `  ${newer.name}: ${observationText(difference.newer)}`,
  ].join('\n')
}

/** Returns the same difference in a program from which no further step can be removed. */
export async function shrink(difference, older, newer) {
  const resultsOf = (each) => text([each.id, each.older?.value, each.newer?.value])
  let smallest = difference
  for (let size = Math.ceil(difference.program.steps.length / 2); size >= 1; size = Math.floor(size / 2))
    for (let end = smallest.program.steps.length; end > 0; end -= size) {
      const from = Math.max(0, end - size)
      const program = { ...smallest.program, steps: smallest.program.steps.toSpliced(from, end - from) }
      const runs = await Promise.all([older.run(program, 0), newer.run(program, 0)])
      smallest = differencesOf(program, ...runs).find((each) => resultsOf(each) === resultsOf(difference)) ?? smallest
    }
  return smallest
}
