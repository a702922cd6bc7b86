// The problems that the dashboard shows: the findings of `coppice doctor`, made from the servers' summaries. Pure.
import type { ConfigState, GroupName, Liveness, NodeId, StartedBy } from '@coppice/protocol'
import type { ReportedEvent, Summary } from '@coppice/protocol/internal/routes'
import { describeFinding, listOf } from '../diagnosis/finding.ts'
import { findingsOf, isProblem } from '../diagnosis/index.ts'
import type { InspectedServer } from '../diagnosis/view/inspection.ts'
import type { Place } from './known-server.ts'

/** The results of the polls. */
export interface Polled {
  readonly group: GroupName
  readonly state: ConfigState | undefined
  readonly liveness: Liveness | undefined
  readonly atMs: number
  /** A server that counts as down has no summary. */
  readonly servers: readonly (Place & {
    readonly summary: Summary | undefined
    readonly clockAheadMs: number | undefined
  })[]
  readonly events: readonly (ReportedEvent & { readonly server: NodeId | '' })[]
}

export function problemsIn(polled: Polled, by: StartedBy): string[] {
  const servers = polled.servers.map((server) => inspected(server, polled))
  const findings = findingsOf({ ...polled, servers }, by).filter(isProblem)
  return [...findings.map(describeFinding), ...limitsOfOtherGroups(polled)]
}

function inspected(
  { summary, zone, ...server }: Polled['servers'][number],
  { state, events }: Polled,
): InspectedServer {
  if (summary === undefined) return { ...server, zone: zone ?? null, clockAheadMs: undefined }
  const { status, checkup } = summary
  const { nowMs, vitals, groups, certificateEndsMs: endsMs } = checkup
  return {
    ...server,
    zone: zone ?? null,
    // A new member's status may be from before it joined, and the epoch 0 would make it look as if it had lost its data.
    status: { ...status, epoch: status.epoch === 0 && state?.members.includes(server.id) ? state.epoch : status.epoch },
    vitals,
    groups: groups?.map(({ group }) => ({ group })),
    certificate: endsMs === undefined ? undefined : { endsMs, cas: [] },
    events: events
      .filter((event) => event.server === server.id)
      .map((event) => ({ ...event, agoMs: nowMs - event.atMs })),
  }
}

/** The viewer's token may be for this group alone, so the details stay on the other group's page. */
function limitsOfOtherGroups({ group: shown, servers, liveness }: Polled): string[] {
  const names = servers.flatMap(({ id, summary }) =>
    (summary?.checkup.groups ?? []).flatMap(({ group, isNearLimit }) =>
      isNearLimit && group !== shown && liveness?.groups[group]?.members[0] === id ? [group] : [],
    ),
  )
  if (names.length === 0) return []
  return [
    `a quota or a limit is used up, or nearly so, in ${names.length === 1 ? 'group' : 'groups'} ${listOf(names)}. Switch the group for the details.`,
  ]
}
