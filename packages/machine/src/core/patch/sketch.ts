// Cheap hashes of samples of stored values. Equal values have equal sketches, and values with equal sketches are
// probably similar. Sketches only guide the search for a base, and are not part of the format.
import { isObject } from '../data/data.ts'
import { isDate } from '../data/dates.ts'
import type { Sequence } from '../state/reads.ts'
import { elementsOf, fieldsOf, propertiesOf } from '../state/stored.ts'

/** A sequence is sampled at this many units from its start, from its end, and from its whole length. */
const SAMPLED_UNITS = 32
const SAMPLED_ENTRIES = 4

export const unitAt = (sequence: Sequence, at: number): number =>
  typeof sequence === 'string' ? sequence.charCodeAt(at) : sequence[at]!

export const mix = (hash: number, next: number): number => Math.imul(((hash << 5) | (hash >>> 27)) ^ next, 0x9e37_79b1)

/** Looks `depth` levels into a container. */
export function sketchOf(value: unknown, depth = 2): number {
  if (typeof value === 'number') return mix(mix(1, value), value * 1_000)
  if (typeof value === 'string' || value instanceof Uint8Array) return sketchOfSequence(value)
  if (!isObject(value)) return sketchOfSequence(String(value))
  if (isDate(value)) return sketchOf(value.getTime())
  if (depth === 0) return 0
  const { size, entries } = sampleOf(value, SAMPLED_ENTRIES)
  return entries.reduce((hash, [, child]) => mix(hash, sketchOf(child, depth - 1)), size)
}

function sketchOfSequence(sequence: Sequence): number {
  const { length } = sequence
  let hash = mix(typeof sequence === 'string' ? 2 : 3, length)
  for (let i = 0; i < Math.min(length, SAMPLED_UNITS); i++) {
    hash = mix(hash, unitAt(sequence, i))
    if (length <= SAMPLED_UNITS) continue
    hash = mix(mix(hash, unitAt(sequence, length - 1 - i)), unitAt(sequence, Math.floor((i * length) / SAMPLED_UNITS)))
  }
  return hash
}

export interface Sample {
  /** The number of entries in the whole container. */
  readonly size: number
  readonly entries: readonly (readonly [key: unknown, value: unknown])[]
}

/** Returns the first entries of a stored container, in a time that does not depend on its size. */
export function sampleOf(container: object, count: number): Sample {
  const isCollection = container instanceof Map || container instanceof Set
  const all = isCollection ? container : Array.isArray(container) ? elementsOf(container) : propertiesOf(container)
  if (all === undefined) {
    const names = Object.keys(container)
    const entries = names.slice(0, count).map((name) => [name, fieldsOf(container)[name]] as const)
    return { size: names.length, entries }
  }
  const entries: [unknown, unknown][] = []
  const stored = all instanceof Map ? Map.prototype.entries.call(all) : all.entries()
  for (const entry of stored) if (entries.push(entry) === count) break
  return { size: Array.isArray(all) ? all.length : all.size, entries }
}
