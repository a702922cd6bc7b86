// What "coppice alerts" prints: thresholds that follow the cluster, and metrics that servers have.
import { DEFAULT_PARAMS, Durations, type ConfigState, type Params } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { dashboard } from '../../../packages/cli/src/alerts/dashboard.ts'
import { alertRules } from '../../../packages/cli/src/alerts/rules.ts'
import { rulesFile, rulesYaml } from '../../../packages/cli/src/alerts/rules-file.ts'
import type { ServerStats } from '../../../packages/monitoring/src/metrics/stats.ts'
import { metricsOf } from '../../../packages/monitoring/src/metrics/server-metrics.ts'

function stateWith(params: Partial<Params> = {}, writePauseMs: number | null = null): ConfigState {
  const history = [{ writePauseMs, catchUp: [] }]
  return {
    clusterId: 'abc',
    group: 'main',
    params: { ...DEFAULT_PARAMS, ...params },
    history,
  } as unknown as ConfigState
}

const none = new Durations().counted
const shared = {
  atMs: 0,
  boundsMs: [],
  cluster: 'abc',
  loopDelays: none,
  certificate: { notBeforeMs: 0, notAfterMs: 9 },
}
const process = { upMs: 1, cpuMs: 1, memoryBytes: 1, heapBytes: 1 }
const group = { epoch: 1, wanted: 3, serving: 3, silent: 0, spares: 0, hasPrimary: 1 } as const
const CONFIG: ServerStats = {
  ...shared,
  process,
  id: 'c1',
  role: 'config',
  config: {
    isLeader: 1,
    hasLeader: 1,
    fsyncs: none,
    groups: { main: group },
    endedGroups: [],
    liveness: { leader: 'c1', configServers: { up: ['c1'], down: [] }, groups: {} },
  },
  epochs: {
    changes: { bootstrap: 1, failover: 0, restore: 0, operator: 0, leave: 0, affinity: 0 },
    writePauses: none,
    readPauses: none,
  },
}
const REPLICA: ServerStats = {
  ...shared,
  process,
  id: 'r1',
  role: 'replica',
  backupAtMs: 0,
  backups: { everyMs: 1, sinceMs: 0, failing: false, failures: 0 },
  replica: {
    isMember: 1,
    isPrimary: 1,
    hasPrimary: 1,
    epoch: 1,
    nextIndex: 1,
    commitIndex: 1,
    durableIndex: 1,
    leaseMs: 1,
    logBytes: 1,
    stateBytes: 1,
    freeDiskBytes: 1,
    memory: { freeBytes: 1, limitBytes: 2 },
    refusesForRoom: 0,
    calls: { write: { ok: 1 }, read: {}, register: {} },
    failedTimers: 0,
    operations: { put: 1 },
    writes: none,
    reads: none,
    fsyncs: none,
    uncommittedMs: 0,
    lag: { r2: 0 },
    watchers: 0,
    slowWatchers: 0,
    clerks: 0,
    holds: { keys: 1 },
    limits: [{ name: 'quota', prefix: 'logs/', used: 1, limit: 2 }],
    queues: [
      {
        name: 'mail',
        ready: 1,
        delayed: 0,
        running: 0,
        dead: 0,
        oldestReadyMs: 5,
        workers: 1,
        isPaused: false,
        started: 0,
        waitedMs: 0,
        completed: 0,
        failed: 0,
      },
    ],
  },
}

test('alert rules wait as long as the timeouts of the cluster require', () => {
  const patience = (state: ConfigState): string => alertRules(state)[0]!.for
  expect(patience(stateWith())).toBe('30s')
  expect(patience(stateWith({ failMs: 20_000 }))).toBe('60s')
  expect(patience(stateWith({}, 40_000))).toBe('120s')
})

test('the rules and the Grafana dashboard use only metrics that servers expose', () => {
  const metrics = [...metricsOf(CONFIG), ...metricsOf(REPLICA)]
  const names = new Set(metrics.flatMap(({ name, type }) => (type === 'histogram' ? [`${name}_bucket`] : [name])))
  const asked = JSON.stringify([rulesFile(alertRules(stateWith())), dashboard()]).match(/\b(coppice|process)_\w+/g)!
  expect(asked.length).toBeGreaterThan(30)
  // The text of one rule names a histogram without the suffix _bucket.
  for (const name of new Set(asked)) expect([...names, 'coppice_fsync_seconds']).toContain(name)
})

/** The parts of a PromQL expression through which the series of one cluster could affect the result of another. */
function clusterBlindParts(expr: string): string[] {
  const parts = expr
    // This fallback can only add an alert, for a Prometheus that knows no cluster.
    .replaceAll(/(unless on \(cluster\) (\w+)\)) or on \(\) absent\(\2\)/g, '$1')
    .matchAll(/\b(\w+) ?\((?=([^)]*))/g)
  return [...parts]
    .filter(([, word, labels]) => {
      // A target belongs to one cluster.
      if (word === 'by' || word === 'on')
        return !/\bcluster\b/.test(labels!) && `${word} ${labels}` !== 'on job, instance'
      if (word === 'without' || word === 'ignoring') return /\bcluster\b/.test(labels!)
      return /^(sum|min|max|avg|group|count|count_values|stddev|stdvar|topk|bottomk|quantile|absent\w*|scalar|vector)$/.test(
        word!,
      )
    })
    .map(([, word, labels]) => `${word} (${labels})`)
}

test('every alert rule holds for each cluster', () => {
  for (const blind of [
    'absent(a)',
    'max(a)',
    'max by (group) (a)',
    'a unless on (server) b',
    'sum without (cluster) (a)',
  ])
    expect(clusterBlindParts(blind)).toHaveLength(1)
  for (const { alert, expr } of alertRules(stateWith())) expect(clusterBlindParts(expr), alert).toEqual([])
})

test('text is quoted in YAML', () => {
  const text = rulesYaml(alertRules(stateWith()))
  expect(text).toContain(
    '      - alert: CoppiceNoPrimary\n        expr: "max by (cluster, group) (coppice_has_primary)',
  )
  expect(text).toContain('{state=\\"silent\\"}')
})

test('the rules name no cluster or group, so they survive a restore', () => {
  expect(rulesYaml(alertRules(stateWith()))).not.toMatch(/abc|main/)
})

test('the alerts keep the names that routes and silences match', () => {
  const rules = alertRules(stateWith())
  const released =
    'NoPrimary NoConfigLeader MemberMissing ManyFailovers MemberLags FillingUp NoSpace CertificateExpiring BackupOld'
  expect(rules.map(({ alert }) => alert)).toEqual(
    expect.arrayContaining(released.split(' ').map((name) => `Coppice${name}`)),
  )
})

test('the alert for a filling disk ignores the first hours of a process', () => {
  // It takes its memory at once, which a line through these hours would carry on for days.
  const { expr } = alertRules(stateWith()).find(({ alert }) => alert === 'CoppiceFillingUp')!
  expect(expr).toContain('[6h], 259200)) < 1 and on (cluster, server) time() - process_start_time_seconds')
})

test('the writes that a fenced host has reported raise a critical alert at once', () => {
  const metrics = metricsOf({ ...CONFIG, strandedWrites: 20 })
  expect(JSON.stringify(metrics.find(({ name }) => name === 'coppice_stranded_writes'))).toContain('20')
  expect(alertRules(stateWith()).find(({ alert }) => alert === 'CoppiceStrandedWrites')).toMatchObject({
    expr: 'max by (cluster) (coppice_stranded_writes) > 0',
    for: '0s',
    labels: { severity: 'critical' },
  })
})

test('the alert for a copied store names both addresses', () => {
  const metrics = metricsOf({ ...CONFIG, copies: [{ id: 'r1', address: 'a:1', refusedAddress: 'b:1' }] })
  expect(metrics.find(({ name }) => name === 'coppice_copied_store')).toMatchObject({
    values: [[{ copied: 'r1', address: 'a:1', refused_address: 'b:1' }, 1]],
  })
  const rule = alertRules(stateWith()).find(({ alert }) => alert === 'CoppiceCopiedStore')
  expect(JSON.stringify(rule)).toMatch(/labels\.address.*labels\.refused_address/)
})
