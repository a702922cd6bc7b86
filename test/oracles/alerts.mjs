// Checks the rules of "coppice alerts" with Prometheus: no alert fires on a quiet day, and each fault fires its alert
// until it ends, beside a healthy cluster.
// It needs promtool, which is in Debian's package "prometheus":
//
//   PROMTOOL=/path/to/promtool node test/oracles/alerts.mjs
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { rulesYaml } from '../../packages/cli/src/alerts/rules-file.ts'
import { alertRules } from '../../packages/cli/src/alerts/rules.ts'

/** The scrape interval. */
const EVERY_S = 30
const MINUTE = 60 / EVERY_S
const HOUR = 60 * MINUTE
const DAY_S = 86_400
/** A fault lasts from the second hour to the fifth. */
const [FROM, TO, END] = [2 * HOUR, 5 * HOUR, 8 * HOUR]

const history = [{ writePauseMs: 1_100, catchUp: [{ ms: 900 }] }]
const state = { clusterId: 'abc', group: 'main', params: DEFAULT_PARAMS, history }

/** All series of a healthy cluster under load, as functions of the scrape number `i`. */
function well() {
  const all = []
  const add = (name, labels, at) => all.push({ name, labels: { cluster: 'abc', ...labels }, at })
  const group = 'main'
  for (const server of ['c1', 'c2', 'c3']) {
    const first = server === 'c1'
    add('coppice_config_leader', { server }, () => (first ? 1 : 0))
    // One failover, and handovers that an operator requests.
    add('coppice_epoch_changes_total', { server, cause: 'failover' }, (i) => (first && i > HOUR ? 1 : 0))
    add('coppice_epoch_changes_total', { server, cause: 'leave' }, (i) => (first ? Math.floor(i / 20) : 0))
  }
  // Each hour a member is restarted.
  const isRestarted = (i) => i % HOUR >= 10 && i % HOUR < 10 + 3 * MINUTE
  add('coppice_members', { server: 'c1', group, state: 'serving' }, (i) => (isRestarted(i) ? 2 : 3))
  add('coppice_members_wanted', { server: 'c1', group }, () => 3)
  for (const server of ['r1', 'r2', 'r3']) {
    add('process_start_time_seconds', { server, group }, () => -DAY_S)
    add('coppice_epoch', { server, group }, () => 1)
    add('coppice_has_primary', { server, group }, (i) => (i === HOUR ? 0 : 1))
    add('coppice_next_index', { server, group }, (i) => i * EVERY_S * 3_000)
    // The log grows, and is truncated after each snapshot.
    add('coppice_space_headroom_ratio', { server, group, resource: 'disk' }, (i) => 180 - (i % 40) / 20)
    add('coppice_space_headroom_ratio', { server, group, resource: 'memory' }, (i) => 5 + (i % 9) / 10)
    add('coppice_no_space', { server, group }, () => 0)
    add('coppice_queue_jobs', { server, group, queue: 'mail', state: 'ready' }, () => 7)
    add('coppice_queue_jobs', { server, group, queue: 'mail', state: 'dead' }, () => 0)
    // A busy queue has a backlog, and loses its workers for three minutes of each hour. A paused one has none at all.
    for (const queue of ['mail', 'paused']) {
      add('coppice_queue_oldest_ready_seconds', { server, group, queue }, () => 900)
      add('coppice_queue_workers', { server, group, queue }, (i) => (queue === 'paused' || isRestarted(i) ? 0 : 2))
      add('coppice_queue_paused', { server, group, queue }, () => (queue === 'paused' ? 1 : 0))
    }
    add('coppice_quota_used_ratio', { server, group, prefix: 'logs/' }, (i) => (i % HOUR === 5 ? 0.9 : 0.5))
    add('coppice_primary', { server, group }, () => (server === 'r1' ? 1 : 0))
    add('coppice_certificate_left_seconds', { server, group }, (i) => 12 * DAY_S - i * EVERY_S)
    add('coppice_certificate_valid_seconds', { server, group }, () => 30 * DAY_S)
    add('coppice_client_certificate_left_seconds', { server, group, client: 'token api' }, () => 60 * DAY_S)
    add('coppice_client_certificate_valid_seconds', { server, group, client: 'token api' }, () => 365 * DAY_S)
  }
  // A replica that is slow at a single scrape now and then.
  add('coppice_replica_slow', { server: 'c1', group, replica: 'r2', cause: 'link' }, (i) => (i % HOUR === 7 ? 1 : 0))
  add('coppice_uncommitted_seconds', { server: 'r1', group }, (i) => (i % 3) / 1_000)
  for (const member of ['r2', 'r3'])
    add('coppice_member_lag_entries', { server: 'r1', group, member }, (i) => [12, 0, 90, 4_000, 31][i % 5])
  add('coppice_standby_lag_seconds', { server: 'r4', group }, (i) => (i % HOUR === 9 ? 45 : 0.1))
  add('coppice_standby_has_group', { server: 'c1', group, replica: 'r4' }, (i) => Number(i % HOUR !== 9))
  add('coppice_backup_age_seconds', { server: 'r2', group }, (i) => (i * EVERY_S + DAY_S / 2) % DAY_S)
  return all
}

const QUIET = { what: 'a quiet day', alerts: [], change: () => undefined }
/** A process allocates most of its memory in its first minutes. */
const YOUNG = {
  what: 'a server was started',
  alerts: [],
  after: true,
  change: ({ name, labels }, i) => {
    if (labels.server !== 'r3') return undefined
    if (name === 'process_start_time_seconds') return FROM * EVERY_S
    return name === 'coppice_space_headroom_ratio' && labels.resource === 'memory'
      ? Math.max(40, 87 - (i - FROM) * 2)
      : undefined
  },
}
/**
 * `change` returns the value of a series during the fault: null if the server does not answer, and undefined if the
 * value is unchanged. `instances` is the number of servers for which the alert fires separately.
 */
const FAULTS = [
  {
    what: 'no member leads',
    alerts: ['CoppiceNoPrimary'],
    change: ({ name }) => (name === 'coppice_has_primary' ? 0 : undefined),
  },
  {
    what: 'the primary waits for a member that nobody replaces',
    alerts: ['CoppiceNoPrimary'],
    change: ({ name }, i) => (name === 'coppice_uncommitted_seconds' ? (i - FROM) * EVERY_S : undefined),
  },
  { what: 'all servers are silent', alerts: ['CoppiceNoConfigLeader', 'CoppiceNoPrimary'], change: () => null },
  {
    what: 'two of three config servers are down',
    alerts: ['CoppiceNoConfigLeader'],
    change: ({ name, labels }) => {
      if (name.startsWith('coppice_members')) return null
      return name === 'coppice_config_leader' ? (labels.server === 'c1' ? null : 0) : undefined
    },
  },
  {
    what: 'a member is down, and there is no spare',
    alerts: ['CoppiceMemberMissing'],
    change: ({ name }) => (name === 'coppice_members' ? 2 : undefined),
  },
  {
    what: 'a member fails every ten minutes',
    alerts: ['CoppiceManyFailovers'],
    lasts: HOUR,
    after: true,
    change: ({ name, labels }, i) =>
      name === 'coppice_epoch_changes_total' && labels.cause === 'failover' && labels.server === 'c1'
        ? 1 + Math.floor((Math.min(i, TO) - FROM) / (10 * MINUTE))
        : undefined,
  },
  {
    what: 'the disk of a member is slow',
    alerts: ['CoppiceMemberLags'],
    change: ({ name, labels }, i) =>
      name === 'coppice_member_lag_entries' && labels.member === 'r3' ? 1_500 + (i % 7) * 100 : undefined,
  },
  {
    what: 'a standby is cut off',
    alerts: ['CoppiceStandbyBehind'],
    change: ({ name }, i) => (name === 'coppice_standby_lag_seconds' ? (i - FROM) * EVERY_S : undefined),
  },
  {
    what: 'a standby lacks a group',
    alerts: ['CoppiceStandbyLacksGroup'],
    change: ({ name }) => (name === 'coppice_standby_has_group' ? 0 : undefined),
  },
  {
    what: 'the link to a replica is slow',
    alerts: ['CoppiceReplicaSlow'],
    change: ({ name }) => (name === 'coppice_replica_slow' ? 1 : undefined),
  },
  {
    what: 'a disk fills up within a day',
    alerts: ['CoppiceFillingUp'],
    lasts: 2.5 * HOUR,
    change: ({ name, labels }, i) =>
      name === 'coppice_space_headroom_ratio' && labels.resource === 'disk' && labels.server === 'r2'
        ? 180 * (1 - ((i - FROM) * EVERY_S) / DAY_S)
        : undefined,
  },
  {
    what: 'a member has little memory left',
    alerts: ['CoppiceFillingUp'],
    // A sudden drop affects the extrapolation for a while.
    forgotten: 100 * MINUTE,
    change: ({ name, labels }) =>
      name === 'coppice_space_headroom_ratio' && labels.resource === 'memory' && labels.server === 'r3'
        ? 1.1
        : undefined,
  },
  {
    what: 'the group refuses what needs room',
    alerts: ['CoppiceNoSpace'],
    change: ({ name }) => (name === 'coppice_no_space' ? 1 : undefined),
  },
  {
    what: 'a prefix is near its quota',
    alerts: ['CoppiceQuotaNearlyFull'],
    change: ({ name }) => (name === 'coppice_quota_used_ratio' ? 0.85 : undefined),
  },
  {
    what: 'a queue has dead jobs',
    alerts: ['CoppiceDeadJobs'],
    change: ({ name }) => (name === 'coppice_queue_jobs' ? 2 : undefined),
  },
  {
    what: 'the workers of a queue are gone',
    alerts: ['CoppiceQueueUnattended'],
    change: ({ name }) => (name === 'coppice_queue_workers' ? 0 : undefined),
  },
  {
    what: 'certificates are not renewed',
    alerts: ['CoppiceCertificateExpiring'],
    instances: 3,
    change: ({ name }, i) => (name === 'coppice_certificate_left_seconds' ? 7 * DAY_S - i * EVERY_S : undefined),
  },
  {
    what: 'a client certificate is not reissued',
    alerts: ['CoppiceClientCertificateExpiring'],
    change: ({ name }) => (name === 'coppice_client_certificate_left_seconds' ? 29 * DAY_S : undefined),
  },
  {
    what: 'backups have stopped',
    alerts: ['CoppiceBackupOld'],
    change: ({ name }, i) => (name === 'coppice_backup_age_seconds' ? 2 * DAY_S + i * EVERY_S : undefined),
  },
]

/** How long a fault may last before its alert must fire, and how long the alert may keep firing afterwards. */
const KNOWN_AFTER = 65 * MINUTE
const FORGOTTEN_AFTER = 70 * MINUTE

function testOf({
  what,
  alerts,
  change,
  instances = 1,
  after = false,
  lasts = KNOWN_AFTER,
  forgotten = FORGOTTEN_AFTER,
}) {
  const healthy = well().map((each) => ({ ...each, labels: { ...each.labels, cluster: 'staging' } }))
  const series = [...well(), ...healthy].map((each) => {
    const values = Array.from({ length: END }, (_, i) => {
      const isWrong = each.labels.cluster === 'abc' && i >= FROM && (after || i < TO)
      const changed = isWrong ? change(each, i) : undefined
      return changed === null ? '_' : (changed ?? each.at(i))
    })
    const labels = Object.entries(each.labels).map(([label, value]) => `${label}="${value}"`)
    return { series: `${each.name}{${labels.join(',')}}`, values: values.join(' ') }
  })
  const expectedAlerts = alerts.map((alert) => ({ labels: `{alertname="${alert}",cluster="abc"}`, value: instances }))
  const looks = []
  for (let i = 0; i < END; i += 2 * MINUTE) {
    const isFiring = i >= FROM + lasts && i < TO
    // In these periods the alert may or may not be firing.
    if (!isFiring && i >= FROM && i < TO + forgotten) continue
    const expr = 'sum by (alertname, cluster) (ALERTS{alertstate="firing"})'
    looks.push({ expr, eval_time: `${i * EVERY_S}s`, exp_samples: isFiring ? expectedAlerts : [] })
  }
  return { name: what, interval: `${EVERY_S}s`, input_series: series, promql_expr_test: looks }
}

const dir = mkdtempSync(join(tmpdir(), 'coppice-alerts-'))
let failed = 0
try {
  writeFileSync(join(dir, 'rules.yml'), `${rulesYaml(alertRules(state))}\n`)
  for (const fault of [QUIET, YOUNG, ...FAULTS]) {
    const file = { rule_files: ['rules.yml'], evaluation_interval: `${EVERY_S}s`, tests: [testOf(fault)] }
    writeFileSync(join(dir, 'test.yml'), JSON.stringify(file))
    const { error, status, stdout, stderr } = spawnSync(
      process.env.PROMTOOL ?? 'promtool',
      ['test', 'rules', join(dir, 'test.yml')],
      { encoding: 'utf8' },
    )
    if (error !== undefined) throw error
    console.log(`${status === 0 ? 'right' : 'WRONG'}  ${fault.what}: ${fault.alerts.join(', ') || 'no alert fires'}`)
    if (status === 0) continue
    failed++
    console.log((stdout + stderr).slice(0, 2_000))
  }
} finally {
  rmSync(dir, { recursive: true, force: true })
}
process.exitCode = failed > 0 ? 1 : 0
