// Finds servers that respond but no longer have their data. These servers count as failed, because the cluster never
// accepts an empty data directory in place of a lost one (PROTOCOL P7).
import type { NodeId } from '@coppice/protocol'
import { listOf, type Finding } from '../finding.ts'
import type { GroupHealth } from '../view/group-health.ts'
import { LATELY_MS, type InspectedCluster } from '../view/inspection.ts'
import { commandOf, manually, run, together, type Context } from '../remedies.ts'

const NAME = 'lost-data'
const RESTART = manually('If its previous directory still exists, start it with that directory')

export function emptyConfigServerFindings(ids: readonly NodeId[], context: Context): Finding[] {
  // A host starts its config server only for a vacant vote.
  const replace = (id: NodeId): string =>
    context.by === 'run'
      ? `Otherwise remove it, and a spare host or the next one that joins gets its vote: ${commandOf(context, `configsvc remove ${id}`)}`
      : `Otherwise replace it: ${commandOf(context, `configsvc replace ${id} --with NEW=HOST:PORT`)}`
  return ids.map((id) => ({
    name: NAME,
    cause: `${id} is a config server, but its data directory was lost, deleted or not mounted`,
    effect: 'It has no vote and counts as failed',
    ...together(RESTART, context.hasQuorum ? manually(replace(id)) : undefined),
  }))
}

export function emptyMemberFindings({ group, members }: GroupHealth, context: Context): Finding[] {
  const { up, gone, empty } = members
  return empty.map((id) => {
    // Suggest two commands: `reconfigure` to the healthy members, then `replica add`. The first command lowers the
    // group's wanted number of members, so the second must add all replicas that lost their data.
    const rejoin = [`reconfigure --to ${up.join(',')}`, `replica add ${empty.join(' ')}`].map((args) =>
      commandOf(context, args, group),
    )
    const shrinks =
      gone.length === 0
        ? ''
        : ` (this makes the group smaller by ${listOf(gone)}, so first wait for any server that is starting)`
    const otherwise =
      up.length === 0 && gone.length === 0
        ? manually('If no member has its data any more, restore a backup file: coppice restore FILE DIR')
        : up.length > 0 && context.hasQuorum
          ? run(`Otherwise let it join as a new member${shrinks}`, ...rejoin)
          : undefined
    return {
      name: NAME,
      cause: `${id} is a member of group ${group}, but its data directory is empty: it was lost, deleted or not mounted`,
      effect: 'It counts as failed until it joins as a new member',
      groups: [group],
      ...together(RESTART, otherwise),
    }
  })
}

/**
 * Finds a cluster whose config servers have all lost their data. Such config servers cannot detect the loss. Instead
 * they form a new cluster, which refuses the old replicas.
 */
export function forgottenCluster({ state, servers }: InspectedCluster): Finding[] {
  if (state === undefined || state.epoch > 0) return []
  const refused = servers
    .flatMap(({ kind, events = [] }) => (kind === 'config' ? events : []))
    .find(
      ({ name, fields, agoMs }) => name === 'linkRefused' && fields['code'] === 'WRONG_CLUSTER' && agoMs < LATELY_MS,
    )
  if (refused === undefined) return []
  return [
    {
      name: NAME,
      cause: `the config servers have formed a new cluster and refuse servers of another one (${String(refused.fields['reason'])})`,
      effect: 'Those replicas keep their data, but cannot register here',
      next:
        'If the data directories of the config servers were lost or not mounted, start them with their previous directories. ' +
        'If you intended a new cluster, rename the directories of the replicas, which hold the only copy of the old data, and start them again',
    },
  ]
}
