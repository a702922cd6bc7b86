// Finds a group of three whose writes all wait for one member in a distant zone. That host could be a standby.
import type { Finding } from '../finding.ts'
import { commandOf, run, type Context } from '../remedies.ts'
import type { InspectedCluster } from '../view/inspection.ts'

/** A member is worth making a standby only if writes become this many times faster, and by at least MIN_GAIN_MS. */
const FACTOR = 4
const MIN_GAIN_MS = 10

export function farMemberFindings({ state, servers }: InspectedCluster, context: Context): Finding[] {
  if (state?.members.length !== 3 || state.wanted !== 3 || !context.hasQuorum) return []
  const vitalsOf = (server: string) => servers.find(({ id }) => id === server)?.vitals?.replica
  const zoneOf = (server: string) => state.servers.find(({ id }) => id === server)?.zone
  const primary = state.members[0]!
  const [near, far] = (vitalsOf(primary)?.backupWaits ?? []).toSorted((a, b) => a.ms - b.ms)
  if (near === undefined || far === undefined || vitalsOf(near.id) === undefined) return []
  // Without a zone of its own, the member counts as slow, which another finding reports.
  if ([undefined, zoneOf(primary), zoneOf(near.id)].includes(zoneOf(far.id))) return []
  const distanceMs = far.ms - (vitalsOf(far.id)?.diskMs ?? 0)
  if (distanceMs < Math.max(FACTOR * near.ms, near.ms + MIN_GAIN_MS)) return []
  return [
    {
      name: 'far-member',
      cause: `${far.id} in ${zoneOf(far.id)} takes ${far.ms} ms to acknowledge a write, and ${near.id} only ${near.ms} ms`,
      effect: `Every write of group ${state.group} waits for ${far.id}. As a standby, it would keep its copy a moment late, and step in when a member fails. An acknowledged write would then be on two disks instead of three`,
      groups: [state.group],
      ...run(
        `To make ${far.id} a standby`,
        commandOf(context, `reconfigure --to ${primary},${near.id} --standby ${far.id}`, state.group),
      ),
      isAdvice: true,
      isHint: true,
    },
  ]
}
