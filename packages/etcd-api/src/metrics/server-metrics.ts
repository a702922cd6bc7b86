// A replica's statistics under the names that etcd's standard alerts use. A value that is not known is left out.
import { counter, gauge, histogram } from '@coppice/monitoring'
import { usableBytesOf, type ReplicaStats } from '@coppice/protocol'
import type { Metric } from '@coppice/protocol/internal/helpers'
import { dbSizeOf } from '../services/db-size.ts'
import type { Gateway } from '../services/method.ts'

/** A primary that has waited this long for a commit does not count as a leader, in ms. An etcd leader would resign. */
const STALLED_MS = 2_000

export async function serverMetrics(gateway: Gateway): Promise<Metric[]> {
  const stats = gateway.access.stats()
  const isLed = stats !== undefined && (await hasLeader(gateway, stats))
  const leadership = [
    gauge('etcd_server_has_leader', 'Whether this replica is in contact with a working primary.', Number(isLed)),
    gauge('etcd_server_is_leader', 'Whether this replica is a working primary.', isLed ? stats.isPrimary : 0),
  ]
  if (stats === undefined) return leadership
  const { primaryChanges = 0, calls, fsyncs } = stats
  const dbSize = stats.machineBytes === undefined ? undefined : dbSizeOf(stats.machineBytes)
  const usableBytes = usableBytesOf(stats)
  const isLimited = dbSize !== undefined && usableBytes !== undefined
  return [
    ...leadership,
    counter('etcd_server_leader_changes_seen_total', 'Number of new primaries seen.', primaryChanges),
    counter(
      'etcd_server_proposals_failed_total',
      'Number of writes that this replica turned away because it was overloaded or not the primary.',
      (calls.write.overloaded ?? 0) + (calls.write.moved ?? 0),
    ),
    histogram('etcd_disk_wal_fsync_duration_seconds', 'Latency of durable writes to the log.', fsyncs),
    gauge('etcd_mvcc_db_total_size_in_bytes', 'Size of the state, without the key history.', dbSize),
    gauge('etcd_mvcc_db_total_size_in_use_in_bytes', 'Size of the state, which needs no defragmentation.', dbSize),
    gauge(
      'etcd_server_quota_backend_bytes',
      'Size of the state, plus the disk space or memory that is left until writes are refused.',
      isLimited ? dbSize + usableBytes : undefined,
    ),
  ]
}

async function hasLeader({ access, leader }: Gateway, stats: ReplicaStats): Promise<boolean> {
  if (stats.isMember === 1 && (stats.hasPrimary === 0 || stats.uncommittedMs >= STALLED_MS)) return false
  // A read for each scrape would keep an idle cluster awake.
  return access.isMemberInContact() || leader.isReachable()
}
