// Cluster ids across restores and recoveries (PROTOCOL P8). A cluster that is rebuilt from another one gets the id
// NAME~STAMP. NAME is the id of the original cluster and never changes; STAMP orders the rebuilds.
import type { ClusterId, Millis } from '../cluster/ids.ts'

const SEPARATOR = '~'
/**
 * The number of base-36 digits that encode the time of a cluster's rebuild, in seconds. The width is fixed so that
 * these time stamps can be compared as strings.
 */
const TIME_DIGITS = 7
/** The number of random base-36 digits, which distinguish two rebuilds in the same second. */
const RANDOM_DIGITS = 5
/** A cluster id has at most 64 characters. */
const MAX_NAME_CHARS = 64 - SEPARATOR.length - TIME_DIGITS - RANDOM_DIGITS

/** The part of a cluster id that survives restores and recoveries. Metrics carry it in their `cluster` label. */
export function clusterNameOf(id: ClusterId): string {
  return id.split(SEPARATOR)[0]!
}

/** The time in the id of a rebuilt cluster, in milliseconds since 1970, or 0 for an original cluster. */
export function rebuildTimeOf(id: ClusterId): Millis {
  return (Number.parseInt(stampOf(id).slice(0, TIME_DIGITS), 36) || 0) * 1_000
}

/** The id of a cluster that replaces the cluster `id`. `random` is in [0, 1). */
export function successorId(id: ClusterId, wallMs: Millis, random: number): ClusterId {
  // The new cluster id must sort after the old id, even if this host's clock is slow.
  const second = Math.max(Math.floor(wallMs / 1_000), rebuildTimeOf(id) / 1_000 + 1)
  const stamp = digits(second, TIME_DIGITS) + digits(Math.floor(random * 36 ** RANDOM_DIGITS), RANDOM_DIGITS)
  return `${stemOf(id)}${SEPARATOR}${stamp}`
}

/** Whether the cluster `other` was rebuilt from the same original cluster as `own`, and more recently than `own`. */
export function supersedes(other: ClusterId, own: ClusterId): boolean {
  return stemOf(other) === stemOf(own) && stampOf(other) > stampOf(own)
}

/**
 * The time at the end of an id that `coppice reset-cluster-id` has given, as in NAME-SECONDS, in milliseconds since 1970.
 */
export function resetTimeOf(id: ClusterId): Millis | undefined {
  const seconds = /-(\d{10})$/.exec(id)?.[1]
  return seconds === undefined ? undefined : Number(seconds) * 1_000
}

const stemOf = (id: ClusterId): string => clusterNameOf(id).slice(0, MAX_NAME_CHARS)
const stampOf = (id: ClusterId): string => id.split(SEPARATOR)[1] ?? ''
const digits = (value: number, width: number): string => value.toString(36).padStart(width, '0')
