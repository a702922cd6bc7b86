// The panels of the Grafana dashboard.
/** Label selectors for the selected group and for its cluster. */
export const OF = '{cluster="$cluster",group="$group"}'
const CLUSTER = '{cluster="$cluster"}'

interface Query {
  readonly expr: string
  readonly legend: string
}

export interface Panel {
  readonly title: string
  readonly unit: string
  /** Shows the current value instead of a time series. */
  readonly now?: true
  readonly queries: readonly Query[]
}

export const ROWS: readonly { readonly title: string; readonly panels: readonly Panel[] }[] = [
  {
    title: 'Health',
    panels: [
      now('Primary', 'none', `max by (server) (coppice_primary${OF}) == 1`, '{{server}}'),
      now('Epoch', 'none', `max(coppice_epoch${OF})`, 'epoch'),
      now('Serving members', 'none', `max(coppice_members{cluster="$cluster",group="$group",state="serving"})`, ''),
      now('Minimum free disk', 'bytes', `min(coppice_free_disk_bytes${OF})`, ''),
      now('Certificate expires in', 's', `min(coppice_certificate_left_seconds${CLUSTER})`, ''),
      now('Backup age', 's', `min(coppice_backup_age_seconds${OF})`, ''),
    ],
  },
  {
    title: 'Requests',
    panels: [
      lines('Operations', 'ops', [
        [`sum by (operation) (rate(coppice_operations_total${OF}[$__rate_interval])) > 0`, '{{operation}}'],
      ]),
      lines('Rejected requests', 'ops', [
        [
          `sum by (call, outcome) (rate(coppice_calls_total{cluster="$cluster",group="$group",outcome!="ok"}[$__rate_interval])) > 0`,
          '{{call}}: {{outcome}}',
        ],
      ]),
      lines('Write latency', 's', quantiles('coppice_write_seconds', OF)),
      lines('Read latency', 's', quantiles('coppice_read_seconds', OF)),
    ],
  },
  {
    title: 'Members',
    panels: [
      lines('Replication lag (entries)', 'short', [
        [`max by (member) (coppice_member_lag_entries${OF})`, '{{member}}'],
      ]),
      lines('Fsync latency, p99', 's', byServer('coppice_fsync_seconds')),
      lines('Event loop delay, p99', 's', byServer('coppice_event_loop_delay_seconds')),
      lines('Epoch changes per hour', 'short', [
        [`sum by (cause) (increase(coppice_epoch_changes_total${CLUSTER}[1h]))`, '{{cause}}'],
      ]),
      lines('Longest write pause', 's', [
        [
          `histogram_quantile(1, sum by (le) (increase(coppice_write_pause_seconds_bucket${CLUSTER}[1h])))`,
          'last hour',
        ],
      ]),
      lines('Leases', 's', [[`coppice_lease_seconds${OF}`, '{{server}}']]),
    ],
  },
  {
    title: 'Contents',
    panels: [
      lines('Keys, locks, sessions', 'short', [[`max by (kind) (coppice_objects${OF})`, '{{kind}}']]),
      lines('Watches', 'short', [
        [`sum(coppice_watchers${OF})`, 'all'],
        [`sum(coppice_slow_watchers${OF})`, 'slow'],
      ]),
      lines('Memory', 'bytes', [[`process_resident_memory_bytes${CLUSTER}`, '{{server}}']]),
      lines('Log and snapshot size', 'bytes', [
        [`coppice_log_bytes${OF}`, '{{server}} log'],
        [`coppice_state_bytes${OF}`, '{{server}} snapshot'],
      ]),
    ],
  },
  {
    title: 'Queues',
    panels: [
      lines('Jobs', 'short', [[`max by (queue, state) (coppice_queue_jobs${OF})`, '{{queue}} {{state}}']]),
      lines('Attempts', 'ops', [
        [
          `sum by (queue, outcome) (rate(coppice_queue_attempts_total${OF}[$__rate_interval]))`,
          '{{queue}} {{outcome}}',
        ],
      ]),
      lines('Wait for a worker', 's', [
        [
          `${rateByQueue('coppice_queue_wait_seconds_total')} / ${rateByQueue('coppice_queue_starts_total')}`,
          '{{queue}} mean',
        ],
        [`max by (queue) (coppice_queue_oldest_ready_seconds${OF})`, '{{queue}} oldest'],
      ]),
      lines('Workers', 'short', [[`max by (queue) (coppice_queue_workers${OF})`, '{{queue}}']]),
    ],
  },
]

function rateByQueue(counter: string): string {
  return `sum by (queue) (rate(${counter}${OF}[$__rate_interval]))`
}

function now(title: string, unit: string, expr: string, legend: string): Panel {
  return { title, unit, now: true, queries: [{ expr, legend }] }
}

function lines(title: string, unit: string, queries: readonly (readonly [string, string])[]): Panel {
  return { title, unit, queries: queries.map(([expr, legend]) => ({ expr, legend })) }
}

function quantiles(histogram: string, labels: string): (readonly [string, string])[] {
  return [0.5, 0.99].map((q) => [
    `histogram_quantile(${q}, sum by (le) (rate(${histogram}_bucket${labels}[$__rate_interval])))`,
    `p${q * 100}`,
  ])
}

function byServer(histogram: string): (readonly [string, string])[] {
  const rates = `sum by (le, server) (rate(${histogram}_bucket${CLUSTER}[$__rate_interval]))`
  return [[`histogram_quantile(0.99, ${rates})`, '{{server}}']]
}
