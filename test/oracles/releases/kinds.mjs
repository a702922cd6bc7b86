// The kinds of program. Each kind draws its programs as plain data, and runs them on the public API of a release.
// A kind's module exports its oldest release (`since`), the `CALLS` that must succeed in CI, `draw` and `start`.
import { Draw } from './draw.mjs'
import * as effects from './programs/effects.mjs'
import * as inputs from './programs/inputs.mjs'
import * as keys from './programs/keys.mjs'
import * as locks from './programs/locks.mjs'
import * as services from './programs/services.mjs'
import * as typed from './programs/typed.mjs'

export const KINDS = { typed, inputs, keys, locks, effects, services }

/** Returns the program of this kind and seed, or undefined if `release` has no such feature. */
export function drawProgram(kind, seed, release) {
  const d = new Draw(seed, release)
  if (!d.has(KINDS[kind].since)) return undefined
  const { steps, ...rest } = KINDS[kind].draw(d)
  return { kind, seed, ...rest, steps: steps.map((step, id) => ({ id, ...step })) }
}
