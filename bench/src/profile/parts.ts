// Assigns a function to a part of an operation, by the file that contains it.
import type { Profiler } from 'node:inspector'

export const PARTS = [
  'calls',
  'frames',
  'admit and replicate',
  'apply',
  'tables',
  'changes and history',
  'log and disk',
  'answers',
  'Node and kernel',
  'collector',
  'other',
] as const
export type Part = (typeof PARTS)[number]

/** The first matching pattern applies. */
export const BY_PLACE: readonly (readonly [RegExp, Part])[] = [
  [/\/vkv\/src\/core\/table\//, 'tables'],
  [/\/vkv\/src\/core\/(store\/history|native\/past)\/|\/journal/, 'changes and history'],
  [/\/vkv\/src\/core\//, 'apply'],
  [/\/vkv\/src\/client\/|\/clerk\/src\/|\/cli\/src\/bench\//, 'calls'],
  [/\/replica\/src\/(core\/storage|shell\/(log|store))\//, 'log and disk'],
  [/\/replica\/src\/core\/(state|parts\/reads)\//, 'answers'],
  [/\/replica\/src\/core\//, 'admit and replicate'],
  [/\/runtime\/src\/|\/protocol\/src\/|\/node_modules\/ws\//, 'frames'],
  [/^node:/, 'Node and kernel'],
]

const IDLE = '(idle)'
const COLLECTOR = '(garbage collector)'

export interface Shares {
  /** Each part's share of the time in which the process was busy. */
  readonly parts: ReadonlyMap<Part, number>
  /** The idle share of the total time. */
  readonly asleep: number
}

export function sharesOf(profile: Profiler.Profile): Shares {
  const { times, asleep } = timesOf(profile, BY_PLACE)
  const busy = [...times.values()].reduce((sum, time) => sum + time, 0)
  const parts = new Map(PARTS.map((part) => [part, (times.get(part) ?? 0) / Math.max(busy, 1)]))
  return { parts, asleep: asleep / Math.max(busy + asleep, 1) }
}

/**
 * Returns the µs spent in each part, and the idle µs. The first entry of `places` that matches a file determines its
 * part.
 */
export function timesOf<P extends string>(
  { nodes, samples = [], timeDeltas = [] }: Profiler.Profile,
  places: readonly (readonly [RegExp, P])[],
): { readonly times: ReadonlyMap<P | Part, number>; readonly asleep: number } {
  const partOf = new Map(nodes.map(({ id, callFrame }) => [id, partOfFunction(callFrame, places)]))
  const times = new Map<P | Part, number>()
  let asleep = 0
  samples.forEach((id, i) => {
    const part = partOf.get(id)
    const time = timeDeltas[i]!
    if (part === undefined) asleep += time
    else times.set(part, (times.get(part) ?? 0) + time)
  })
  return { times, asleep }
}

/** Returns undefined if the process is idle. */
function partOfFunction<P extends string>(
  { functionName, url }: { functionName: string; url: string },
  places: readonly (readonly [RegExp, P])[],
): P | Part | undefined {
  if (functionName === IDLE) return undefined
  if (functionName === COLLECTOR) return 'collector'
  // Work inside Node and V8 has no file. Most of it is system calls.
  if (url === '') return 'Node and kernel'
  return places.find(([place]) => place.test(url))?.[1] ?? 'other'
}
