// The metrics of one server process, and the labels that they carry.
import { clusterNameOf, type BackupStatus } from '@coppice/protocol'
import type { Certificate, Labels, Metric } from '@coppice/protocol/internal/helpers'
import type { ServerStats } from './stats.ts'
import { configMetrics, epochMetrics } from './config-metrics.ts'
import { counter, gauge, histogram, type LabelledMetrics } from './metric.ts'
import { replicaMetrics } from './replica-metrics.ts'

/**
 * Returns the metrics of a process. The first element covers the process itself and its first group, and one element
 * follows for each additional group.
 */
export function labelledMetricsOf(first: ServerStats, additionalGroups: readonly ServerStats[]): LabelledMetrics[] {
  // Take the cluster label from the first group, because an additional group learns the cluster's id later.
  const labelsOf = ({ id, group }: ServerStats): Labels => ({
    // Use the cluster's name instead of its id. The name stays the same after restores and recoveries, so alert rules
    // and dashboards keep working.
    cluster: clusterNameOf(first.cluster),
    server: id,
    ...(group === undefined ? {} : { group }),
  })
  return [
    { metrics: metricsOf(first), labels: labelsOf(first) },
    ...additionalGroups.map((stats) => ({ metrics: groupMetrics(stats), labels: labelsOf(stats) })),
  ]
}

/** All metrics of a server with a single group. */
export function metricsOf(stats: ServerStats): Metric[] {
  const { atMs, process, loopDelays, certificate, backups, config, epochs } = stats
  return [
    // These three have the standard names of Prometheus client libraries.
    counter('process_cpu_seconds_total', 'Total user and system CPU time in seconds.', process.cpuMs / 1_000),
    gauge('process_resident_memory_bytes', 'Resident memory size in bytes.', process.memoryBytes),
    gauge(
      'process_start_time_seconds',
      'Start time of the process in seconds since 1970.',
      (atMs - process.upMs) / 1_000,
    ),
    gauge('coppice_heap_bytes', 'Used size of the JavaScript heap in bytes.', process.heapBytes),
    counter(
      'coppice_log_lines_dropped_total',
      'Number of lines that stdout or stderr did not take.',
      process.droppedLines ?? 0,
    ),
    histogram('coppice_event_loop_delay_seconds', 'Event loop delay, sampled every 100 ms.', loopDelays),
    gauge(
      'coppice_stranded_writes',
      'Writes that a fenced replica holds and this cluster lacks.',
      stats.strandedWrites,
    ),
    {
      type: 'gauge',
      name: 'coppice_copied_store',
      help: 'A second process with the data directory of a server was refused in the last 15 minutes.',
      values: (stats.copies ?? []).map(({ id, address, refusedAddress }) => [
        { copied: id, address, refused_address: refusedAddress },
        1,
      ]),
    },
    ...(certificate === undefined ? [] : certificateMetrics(certificate, atMs)),
    ...(backups === undefined ? [] : scheduleMetrics(backups)),
    ...(config === undefined ? [] : configMetrics(config)),
    ...(epochs === undefined ? [] : epochMetrics(epochs)),
    ...groupMetrics(stats),
  ]
}

function groupMetrics({ atMs, backupAtMs, replica, clientCertificates = [] }: ServerStats): Metric[] {
  const age = backupAtMs === undefined ? undefined : (atMs - backupAtMs) / 1_000
  return [
    gauge('coppice_backup_age_seconds', 'Age of the newest backup file that was taken from this replica.', age),
    {
      type: 'gauge',
      name: 'coppice_client_certificate_left_seconds',
      help: 'Time until a certificate expires that a client of the etcd API uses.',
      values: clientCertificates.map(({ client, notAfterMs }) => [{ client }, (notAfterMs - atMs) / 1_000]),
    },
    {
      type: 'gauge',
      name: 'coppice_client_certificate_valid_seconds',
      help: 'Total lifetime of a certificate that a client of the etcd API uses.',
      values: clientCertificates.map(({ client, notBeforeMs, notAfterMs }) => [
        { client },
        (notAfterMs - notBeforeMs) / 1_000,
      ]),
    },
    ...(replica === undefined ? [] : replicaMetrics(replica)),
  ]
}

function scheduleMetrics({ everyMs, failing, failures, foreign }: BackupStatus): Metric[] {
  return [
    gauge('coppice_backup_interval_seconds', 'Configured interval between scheduled backups.', everyMs / 1_000),
    gauge('coppice_backup_failing', 'Whether the most recent scheduled backup failed.', failing ? 1 : 0),
    counter('coppice_backup_failures_total', 'Number of scheduled backups that have failed.', failures),
    gauge(
      'coppice_backup_foreign_clusters',
      'Number of unrelated clusters that have backups in the backup location.',
      foreign?.clusters.length ?? 0,
    ),
  ]
}

function certificateMetrics({ notBeforeMs, notAfterMs }: Certificate, atMs: number): Metric[] {
  return [
    gauge(
      'coppice_certificate_left_seconds',
      "Time until the server's certificate expires.",
      (notAfterMs - atMs) / 1_000,
    ),
    gauge(
      'coppice_certificate_valid_seconds',
      "Total lifetime of the server's certificate.",
      (notAfterMs - notBeforeMs) / 1_000,
    ),
  ]
}
