// Runs drawn programs on two releases, and finds the differences between their observations.
import { isDeepStrictEqual } from 'node:util'
import { RECOVERY_MS } from './faults.mjs'
import { drawProgram } from './kinds.mjs'
import { listedAs } from './listed.mjs'

/** Waits may differ by this much, and by more in a program with faults, which may delay a call or a renewal. */
const TOLERANCE_MS = 150
const FAULT_TOLERANCE_MS = RECOVERY_MS / 2
/** The number of schedules on which an unlisted difference is examined. */
const SCHEDULES = 5
/** The newer release may call a schema this many times as often. */
const CALLS_FACTOR = 2

function agree(a, b, { steps }) {
  if (a === undefined || b === undefined) return a === b
  if (a.calls !== undefined) return b.calls <= CALLS_FACTOR * a.calls
  const toleranceMs = steps.some(({ fault }) => fault !== undefined) ? FAULT_TOLERANCE_MS : TOLERANCE_MS
  return isDeepStrictEqual(a.value, b.value) && Math.abs((a.ms ?? 0) - (b.ms ?? 0)) <= toleranceMs
}

const byId = (observations) => new Map(observations.map((each) => [each.id, each]))

/** Returns the first difference in each scope. Later ones may be its consequences. */
export function differencesOf(program, olderRun, newerRun) {
  const [olders, newers] = [byId(olderRun), byId(newerRun)]
  const crash = olders.get('the process') ?? newers.get('the process')
  const all = crash === undefined ? [...olderRun, ...newerRun].sort((a, b) => a.atMs - b.atMs) : [crash]
  const [seen, ended, differences] = [new Set(), new Set(), []]
  for (const observation of all) {
    const { id, scopes, step, isChoice } = observation
    if (seen.has(id)) continue
    seen.add(id)
    const [older, newer] = [olders.get(id), newers.get(id)]
    const isConsequence = scopes.some((scope) => ended.has(scope))
    if (!isConsequence && observation !== crash && agree(older, newer, program)) continue
    for (const scope of scopes) ended.add(scope)
    if (isConsequence || isChoice) continue
    differences.push({
      program,
      id,
      scopes,
      step: program.steps.find((each) => each.id === step),
      older,
      newer,
      olderRun,
      newerRun,
    })
  }
  return differences
}

/**
 * Returns the differences of one program, each with its entry of listed.mjs as `listed`, if it has one. `isRace` marks
 * an unlisted difference in which the older release itself gives the newer one's result on another schedule.
 */
export async function compareProgram(older, newer, program) {
  const [olderRun, newerRun] = await Promise.all([older.run(program, 0), newer.run(program, 0)])
  const differences = differencesOf(program, olderRun, newerRun)
  for (const each of differences) each.listed = listedAs(each, older.version, newer.version)
  // If each step waits for the one before, no schedule changes a result.
  const isOpen = (each) =>
    isUnexplained(each) && each.id !== 'the process' && each.program.steps.some(({ forMs }) => forMs)
  for (let schedule = 1; schedule < SCHEDULES && differences.some(isOpen); schedule++) {
    const again = byId(await older.run(program, schedule))
    for (const each of differences.filter(isOpen)) each.isRace = agree(again.get(each.id), each.newer, program)
  }
  return { differences, observations: newerRun }
}

/**
 * Compares `counts[kind]` programs of each kind, with the seeds from `firstSeed` on. `onDifference` may be asynchronous.
 * Returns the differences and counts of what has run, because two releases also agree on calls that fail in both.
 */
export async function compareReleases(older, newer, { counts, firstSeed }, onDifference = undefined) {
  const summary = { programs: 0, observations: 0, differences: /** @type {any[]} */ ([]), succeeded: new Set() }
  for (const [kind, count] of Object.entries(counts))
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      const program = drawProgram(kind, seed, older.version)
      if (program === undefined) continue
      const { differences, observations } = await compareProgram(older, newer, program)
      summary.programs++
      summary.observations += observations.length
      summary.differences.push(...differences)
      for (const { id, step, value } of observations)
        if (id === `step ${step}` && 'result' in (value.write ?? value))
          summary.succeeded.add(`${kind} ${program.steps[step].action}`)
      for (const difference of differences) await onDifference?.(difference)
    }
  return summary
}

export const isUnexplained = ({ listed, isRace }) => listed === undefined && !isRace
