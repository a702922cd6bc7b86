// The releases that a simulated server can run: the first, this one, and the one previous to the newest version of the
// store, so that an upgrade from it switches versions. All run today's cores. An old one is limited to its wire version
// and its formats, and its wire version identifies it.
import { isTooOldFor, PROTOCOL_VERSION } from '@coppice/protocol'
import { VERSIONS } from './operation-count.js'

export const WIRE_VERSIONS = { first: PROTOCOL_VERSION, previous: 14 } as const

/** The log format that the first release can write. */
export const OLD_LOG_FORMAT = 2

interface Program {
  readonly speaks: number
}

/** The first release has no journal, no value files and no guard against copies of its store. */
export function runsFirstRelease({ speaks }: Program): boolean {
  return speaks === WIRE_VERSIONS.first
}

/** The versions of the simulated store that a program has, or undefined if it cannot switch versions. */
export function machineVersionsOf(program: Program): readonly string[] | undefined {
  if (runsFirstRelease(program)) return undefined
  return VERSIONS.filter((name) => !isTooOldFor(name, program.speaks))
}
