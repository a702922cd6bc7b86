// The metrics of config servers: the health of all groups and servers, and the cost of epoch changes.
import { failureTolerance, type Labels, type Metric } from '@coppice/protocol/internal/helpers'
import type { ConfigStats, EpochStats, GroupStats, Liveness, ServerLiveness } from '@coppice/protocol'
import { each, FSYNC_HELP, gauge, histogram } from './metric.ts'
import { standbyGroups } from './standby-groups.ts'

type Values = readonly (readonly [Labels, number])[]

export function configMetrics({ isLeader, hasLeader, fsyncs, groups, liveness }: ConfigStats): Metric[] {
  const ofGroups = (name: string, help: string, read: (group: GroupStats) => Values): Metric => {
    const values = Object.entries(groups).flatMap(([group, stats]) =>
      read(stats).map(([labels, value]) => [{ group, ...labels }, value] as const),
    )
    return { type: 'gauge', name, help, values }
  }
  return [
    gauge('coppice_config_leader', 'Whether this config server is the leader.', isLeader),
    gauge('coppice_config_has_leader', 'Whether this config server is the leader or in contact with it.', hasLeader),
    ofGroups('coppice_members', "Number of the group's replicas by state, as the config leader sees them.", (g) => [
      [{ state: 'serving' }, g.serving],
      [{ state: 'silent' }, g.silent],
      [{ state: 'spare' }, g.spares],
    ]),
    ofGroups('coppice_members_wanted', 'Number of members that the group should have.', (g) => [[{}, g.wanted]]),
    ofGroups('coppice_primary_known', 'Whether the config leader hears from an active primary of the group.', (g) => [
      [{}, g.hasPrimary],
    ]),
    ...(liveness === undefined ? [] : [...livenessMetrics(liveness), ...toleranceMetrics(liveness)]),
    histogram('coppice_fsync_seconds', FSYNC_HELP, fsyncs),
  ]
}

function livenessMetrics({ configServers, groups }: Liveness): Metric[] {
  const valuesOf = ({ up, down }: ServerLiveness, label: string, more: Labels = {}): Values => [
    ...up.map((id) => [{ ...more, [label]: id }, 1] as const),
    ...down.map((id) => [{ ...more, [label]: id }, 0] as const),
  ]
  return [
    {
      type: 'gauge',
      name: 'coppice_config_server_up',
      help: 'Whether the config leader hears from this config server.',
      values: valuesOf(configServers, 'config_server'),
    },
    {
      type: 'gauge',
      name: 'coppice_replica_up',
      help: 'Whether the config leader hears from this member or spare of the group.',
      values: Object.entries(groups).flatMap(([group, servers]) => valuesOf(servers, 'replica', { group })),
    },
    {
      type: 'gauge',
      name: 'coppice_standby_has_group',
      help: 'Whether this standby is registered in the group, and so keeps a copy of it.',
      values: standbyGroups({ groups }).map(({ hasGroup, ...labels }) => [labels, Number(hasGroup)] as const),
    },
    {
      type: 'gauge',
      name: 'coppice_replica_slow',
      help: 'Whether this replica is clearly slower than the members of the group, by cause.',
      values: Object.entries(groups).flatMap(([group, { up, slow = [] }]) =>
        up.map((replica) => {
          const cause = slow.find(({ id }) => id === replica)?.cause
          return [{ group, replica, cause: cause ?? 'none' }, cause === undefined ? 0 : 1] as const
        }),
      ),
    },
  ]
}

function toleranceMetrics(liveness: Liveness): Metric[] {
  const known = Object.keys(liveness.groups).flatMap((group) => {
    const tolerance = failureTolerance(liveness, group)
    return tolerance === undefined ? [] : { group, ...tolerance }
  })
  return [
    {
      type: 'gauge',
      name: 'coppice_failure_tolerance',
      help: 'Number of hosts that may fail at once without stopping the group.',
      values: known.map(({ group, hosts }) => [{ group }, hosts]),
    },
    {
      type: 'gauge',
      name: 'coppice_failure_tolerance_promised',
      help: "Number of host failures that the group's size promises to survive.",
      values: known.map(({ group, promised }) => [{ group }, promised]),
    },
  ]
}

export function epochMetrics({ changes, writePauses, readPauses }: EpochStats): Metric[] {
  return [
    each(
      'counter',
      'coppice_epoch_changes_total',
      'Number of epochs that this server activated, by cause.',
      'cause',
      changes,
    ),
    histogram('coppice_write_pause_seconds', 'Time for which an epoch change paused writes.', writePauses),
    histogram(
      'coppice_read_pause_seconds',
      'Time for which no member held a lease during an epoch change.',
      readPauses,
    ),
  ]
}
