// The releases that a simulated server can run: the first, the previous and this one. All run today's cores. An old one
// is limited to its wire version and its formats, and its wire version identifies it.
import { EARLIER_RELEASES, NEWEST_PROTOCOL, PROTOCOL_VERSION, releasesReading } from '@coppice/protocol'
import { VERSIONS } from './operation-count.js'

/** Each release adds one wire version. */
export const WIRE_VERSIONS = { first: PROTOCOL_VERSION, previous: NEWEST_PROTOCOL - 1 } as const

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
  if (program.speaks === NEWEST_PROTOCOL) return VERSIONS
  return VERSIONS.filter((name) => releasesReading(name).includes(EARLIER_RELEASES.at(-1)!))
}
