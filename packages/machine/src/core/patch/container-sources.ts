// Finds the container from which a command has made a new one, as with a spread, `slice` or `structuredClone`.
import { isObject } from '../data/data.ts'
import type { Place } from '../state/reads.ts'
import { Backlog } from './backlog.ts'
import { childOf, containerTagOf } from './format.ts'
import { Positions } from './positions.ts'
import { mix, sampleOf, sketchOf, type Sample } from './sketch.ts'

const SAMPLED_ENTRIES = 32
/** The estimated size of a path, which is also the estimate for an entry that is an object. */
const PATH_BYTES = 40
/** Another base is worth a search only if it could save this much. */
const MIN_SAVED_BYTES = 2 * PATH_BYTES
/** Writing this many bytes pays for indexing one container. */
const BYTES_PER_CONTAINER = 16
/** Bounds the memory of the index. */
const MAX_FEATURES = 1_000_000
/** A base that has this many times more entries than the new container is not worth listing. */
export const MAX_SHRINKAGE = 16

const bytesOf = (value: unknown): number =>
  isObject(value) ? PATH_BYTES : typeof value === 'string' ? 5 + value.length : 5

/** Estimates the encoded size of a container from the sampled entries that `counts` accepts. */
function estimate({ size, entries }: Sample, counts: (key: unknown, value: unknown, at: number) => boolean): number {
  const bytes = entries.reduce(
    (sum, [key, value], at) => sum + (counts(key, value, at) ? bytesOf(key) + bytesOf(value) : 0),
    0,
  )
  return size === 0 ? 0 : (bytes * size) / entries.length
}

/** Returns a hash of each sampled entry. That of an array's element does not depend on its position. */
function featuresOf(container: object, { entries } = sampleOf(container, SAMPLED_ENTRIES)): number[] {
  const tag = containerTagOf(container)!
  return entries.map(([key, value]) =>
    mix(mix(tag, Array.isArray(container) ? 0 : sketchOf(String(key))), sketchOf(value)),
  )
}

/** A quick test that spares most short commands a `ContainerSources`. */
export function mayHaveOtherBase(reads: readonly Place<object>[], tag: number, related: object | undefined): boolean {
  if (reads.length > SAMPLED_ENTRIES) return true
  for (const { base } of reads) if (base !== related && containerTagOf(base) === tag) return true
  return false
}

export class ContainerSources {
  readonly #reads: readonly Place<object>[]
  readonly #unindexed: Backlog<Place<object>>
  /** For each feature, the first container that has it, and how often it has occurred. */
  readonly #owners = new Map<number, { readonly place: Place<object>; count: number }>()
  /** The position in `#reads` after the last container that was copied in the order of reading. */
  #next = 0
  #bases: Positions | undefined

  constructor(reads: readonly Place<object>[]) {
    this.#reads = reads
    this.#unindexed = new Backlog(reads)
  }

  /** Returns a base that shares clearly more with `container` than `related` does, if it finds one. */
  betterBase(container: object, related: object | undefined): Place<object> | undefined {
    const tag = containerTagOf(container)
    const fits = ({ base }: Place<object>): boolean => base !== related && containerTagOf(base) === tag
    const sample = sampleOf(container, SAMPLED_ENTRIES)
    // A sample cannot refute a long base that the command has read, because a prepend changes just the sampled entries.
    if (
      related !== undefined &&
      sample.size > SAMPLED_ENTRIES &&
      this.#wasRead(related) &&
      2 * sampleOf(related, 1).size >= sample.size
    )
      return undefined
    const newBytes = estimate(sample, (key, value) => related === undefined || childOf(related, key) !== value)
    if (newBytes < MIN_SAVED_BYTES) return undefined
    const features = featuresOf(container, sample)
    const allBytes = estimate(sample, () => true)
    const bytesBeside = (base: object): number => {
      const other = sampleOf(base, SAMPLED_ENTRIES)
      const shared = other.size > MAX_SHRINKAGE * sample.size ? [] : featuresOf(base, other)
      const savedBytes = estimate(sample, (_key, _value, at) => shared.includes(features[at]!))
      // The sample says nothing about the entries beyond the end of a shorter base.
      return allBytes - savedBytes * Math.min(1, Math.max(other.size, SAMPLED_ENTRIES) / sample.size)
    }
    const bytes = related === undefined ? newBytes : Math.min(newBytes, bytesBeside(related))
    if (bytes < MIN_SAVED_BYTES) return undefined
    const next = this.#reads[this.#next]
    if (next !== undefined && fits(next) && bytesBeside(next.base) < PATH_BYTES) return this.#reads[this.#next++]
    const found = this.#ownerOfRarest(features, bytes)
    return found !== undefined && fits(found) && bytesBeside(found.base) + PATH_BYTES < bytes ? found : undefined
  }

  #wasRead(container: object): boolean {
    return (this.#bases ??= new Positions(this.#reads.map(({ base }) => base))).of(container) >= 0
  }

  #ownerOfRarest(features: readonly number[], bytes: number): Place<object> | undefined {
    const withWhole = (each: readonly number[]): number[] => [each.reduce(mix, 0), ...each]
    for (const place of this.#unindexed.take(bytes / BYTES_PER_CONTAINER)) {
      if (this.#owners.size >= MAX_FEATURES) break
      for (const feature of withWhole(featuresOf(place.base))) {
        const owner = this.#owners.get(feature)
        if (owner === undefined) this.#owners.set(feature, { place, count: 1 })
        else if (owner.place !== place) owner.count++
      }
    }
    const owners = withWhole(features).flatMap((feature) => this.#owners.get(feature) ?? [])
    return owners.sort((a, b) => a.count - b.count)[0]?.place
  }
}
