// Finds a primary that is in a different zone than most of its writers.
import type { Finding } from '../finding.ts'
import type { InspectedCluster } from '../view/inspection.ts'
import { commandOf, run, together, type Context } from '../remedies.ts'

/**
 * Moving the primary is suggested only if another zone sends at least this many times as many writes as the primary's
 * zone.
 */
const FACTOR = 3
/** Moving the primary to another zone is suggested only if that zone has sent at least this many writes. */
const MIN_WRITES = 100

export function writerFindings({ state, servers }: InspectedCluster, context: Context): Finding[] {
  const [primary, ...backups] = state?.members ?? []
  const writes = servers.find(({ id }) => id === primary)?.vitals?.replica?.writes
  if (state === undefined || writes === undefined || !context.hasQuorum) return []
  const zoneOf = (id: string | undefined): string => state.servers.find((each) => each.id === id)?.zone ?? ''
  const of = (zone: string): number => writes.find((each) => each.zone === zone)?.operations ?? 0
  const home = zoneOf(primary)
  const near = backups
    .filter((id) => zoneOf(id) !== '' && of(zoneOf(id)) >= Math.max(MIN_WRITES, FACTOR * of(home)))
    .sort((a, b) => of(zoneOf(b)) - of(zoneOf(a)))[0]
  if (near === undefined) return []
  const follows = state.params.affinity.mode === 'auto'
  return [
    {
      name: 'far-primary',
      cause: `the primary ${primary} of group ${state.group} is ${home === '' ? 'in no zone' : `in ${home}`}, but most writes come from ${zoneOf(near)}: ${of(zoneOf(near))} since it became the primary, against ${of(home)} from its own zone`,
      effect: 'Each of those writes pays a round trip between zones',
      groups: [state.group],
      ...together(
        run('To move the primary now', commandOf(context, `handover ${near}`, state.group)),
        follows
          ? undefined
          : run('To let it follow its writers automatically', commandOf(context, 'affinity auto', state.group)),
      ),
      isAdvice: true,
    },
  ]
}
