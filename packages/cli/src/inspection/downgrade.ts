// Determines how far a cluster can be downgraded, from the data formats that its replicas report.
import type { Formats } from '@coppice/monitoring'
import {
  EARLIER_RELEASES,
  readsTimeoutBounds,
  releasesReading,
  type GroupName,
  type Liveness,
  type Release,
} from '@coppice/protocol'
import { ASK_MS } from '@coppice/server/internal/base'
import { askHttp, type HttpWay } from '../base/ask-http.js'

/** The release that introduced additional groups and TLS, which no data format records. */
const FIRST_WITH_GROUPS: Release = '0.2.0'

/** Releases before 0.4.0 cannot read this part of a group's register, but an operator can remove it. */
const TIMEOUT_BOUNDS = 'the bounds of "coppice timeouts"'

/** Releases up to 0.8.0 do not start on a host that has joined as a standby. An operator can remove the host. */
const STANDBY_FILES = 'the files of a standby without a vote'
const LAST_WITHOUT_STANDBYS: Release = '0.8.0'

function reads(release: Release, format: string): boolean {
  if (format === STANDBY_FILES)
    return EARLIER_RELEASES.indexOf(release) > EARLIER_RELEASES.indexOf(LAST_WITHOUT_STANDBYS)
  return format === TIMEOUT_BOUNDS ? readsTimeoutBounds(release) : releasesReading(format).includes(release)
}

export interface Downgrade {
  /** The earlier releases that can open the data of every group, oldest first. */
  readonly possibleTo: readonly Release[]
  /** The data formats in use, each with its groups. */
  readonly formats: Readonly<Record<string, readonly GroupName[]>>
  /** The groups whose format no replica has reported. `possibleTo` does not cover them. */
  readonly unknown: readonly GroupName[]
  /** The replicas that were started with --hold-version, each with its release. */
  readonly holds: Readonly<Record<string, Release>>
}

/** Returns null if no replica reports its formats, as replicas before 0.4.0 do not. */
export async function askDowngrade(
  replicas: readonly { readonly id: string; readonly address: string }[],
  groups: readonly GroupName[],
  way: HttpWay,
  liveness: Liveness | undefined,
): Promise<Downgrade | null> {
  const answers = await Promise.all(
    replicas.map(async ({ id, address }) => {
      // The rest of the status reports a replica that does not answer.
      const answer = await askHttp(address, '/formats', { ...way, group: undefined }, { withinMs: ASK_MS }).catch(
        () => undefined,
      )
      return answer?.status === 200 ? [{ id, ...(JSON.parse(answer.body) as Formats) }] : []
    }),
  )
  if (answers.flat().length === 0) return null
  const groupsWith = (field: 'hasTimeoutBounds' | 'nonVoting'): GroupName[] =>
    Object.entries(liveness?.groups ?? {}).flatMap(([name, group]) => (group[field] ? [name] : []))
  const usesTls = way.trust !== undefined
  return downgradeOf(answers.flat(), groups, usesTls, groupsWith('hasTimeoutBounds'), groupsWith('nonVoting'))
}

export function downgradeOf(
  answers: readonly (Formats & { readonly id: string })[],
  groups: readonly GroupName[],
  usesTls: boolean,
  /** The groups whose registers hold bounds for the timeouts. */
  bounded: readonly GroupName[] = [],
  /** The groups that a standby without a vote follows. */
  followed: readonly GroupName[] = [],
): Downgrade {
  const reported = answers.flatMap((answer) => answer.groups)
  const formats: Record<string, GroupName[]> = {}
  for (const { group, format } of reported) formats[format] = [...new Set([...(formats[format] ?? []), group])]
  if (bounded.length > 0) formats[TIMEOUT_BOUNDS] = [...bounded]
  if (followed.length > 0) formats[STANDBY_FILES] = [...followed]
  const hasSeveral = new Set([...groups, ...reported.map(({ group }) => group)]).size > 1
  const oldest = usesTls || hasSeveral ? EARLIER_RELEASES.indexOf(FIRST_WITH_GROUPS) : 0
  return {
    possibleTo: EARLIER_RELEASES.slice(oldest).filter((release) =>
      Object.keys(formats).every((format) => reads(release, format)),
    ),
    formats,
    unknown: groups.filter((name) => reported.every(({ group }) => group !== name)),
    holds: Object.fromEntries(answers.flatMap(({ id, hold }) => (hold === undefined ? [] : [[id, hold]]))),
  }
}

/** One line for `coppice status`. */
export function describeDowngrade({ possibleTo, formats, unknown, holds }: Downgrade): string {
  const previous = EARLIER_RELEASES.at(-1)!
  const blocking = Object.entries(formats)
    .filter(([format]) => !reads(previous, format))
    .map(([format, groups]) => `${format} (group ${groups.join(', ')})`)
  if (blocking.length > 0) return `downgrade: not possible, because ${previous} cannot read ${blocking.join(' or ')}`
  if (unknown.length > 0) return `downgrade: unknown, because no replica reports the format of ${unknown.join(', ')}`
  const held = [...new Set(Object.values(holds))].map((release) => {
    const ids = Object.keys(holds).filter((id) => holds[id] === release)
    return `; held at ${release} by ${ids.join(', ')}`
  })
  return `downgrade: possible to ${possibleTo.toReversed().join(', ')}${held.join('')}`
}
