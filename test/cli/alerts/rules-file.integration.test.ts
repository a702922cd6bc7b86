// promtool evaluates the alert rules for a cluster that stops reporting, alone and beside a healthy one.
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { describe, test } from 'vitest'
import { rulesYaml } from '../../../packages/cli/src/alerts/rules-file.ts'
import { alertRules } from '../../../packages/cli/src/alerts/rules.ts'
import { expectRulesPass } from '../../system/support/prometheus.ts'
import { findTool } from '../../system/support/tools.ts'

const PROMTOOL = findTool('promtool')
const rules = rulesYaml(alertRules({ params: DEFAULT_PARAMS, history: [] }))

// One sample for each hour.
const ALWAYS = '1+0x50'
const ENDS = '1 1 stale'
const FAILS = '1 1 0+0x48'
const BEGINS = '_ _ 1+0x48'
const ROLES = { config: 'coppice_config_leader', replica: 'coppice_has_primary' }

/** The series of a cluster's targets. Without `up`, the targets are those of an earlier cluster. */
function seriesOf(cluster: string, host: string, values: string, up?: string, roles: Partial<typeof ROLES> = ROLES) {
  return Object.entries(roles).flatMap(([role, metric]) => {
    const target = `job="db",instance="${host}-${role}"`
    const own = [metric, 'coppice_heap_bytes'].map((name) => ({
      series: `${name}{cluster="${cluster}",${target}}`,
      values,
    }))
    return up === undefined ? own : [...own, { series: `up{${target}}`, values: up }]
  })
}

const staging = seriesOf('staging', 'a', ALWAYS, ALWAYS)
const stopped = seriesOf('prod', 'b', ENDS, FAILS)
const dropped = seriesOf('prod', 'b', ENDS, ENDS)
const replaced = [...seriesOf('prod', 'b', ENDS, ALWAYS), ...seriesOf('new', 'b', BEGINS)]
const withoutReplicas = seriesOf('prod', 'b', ALWAYS, ALWAYS, { config: ROLES.config })
const BOTH = ['NoPrimary', 'NoConfigLeader']

describe.skipIf(PROMTOOL === undefined)('alerts', () => {
  test.each([
    ['a stopped cluster raises each alert once', stopped, '4h', [...BOTH, 'ScrapeFailing']],
    ['a healthy cluster does not hide a stopped one', [...staging, ...stopped], '4h', [...BOTH, 'ScrapeFailing']],
    ['the critical alerts still fire after two days', [...staging, ...stopped], '48h', BOTH],
    ['a cluster whose targets have vanished raises them too', [...staging, ...dropped], '4h', BOTH],
    ['a retired cluster is forgotten after a day', [...staging, ...dropped], '27h', []],
    ['a new cluster on the same targets ends the alerts of the old one', [...staging, ...replaced], '4h', []],
    [
      'a cluster whose replicas have never reported has no primary',
      [...staging, ...withoutReplicas],
      '4h',
      ['NoPrimary'],
    ],
    ['a Prometheus that has never seen a cluster raises the critical alerts', [], '4h', BOTH],
  ])('%s', (_, series, at, alerts) => {
    const cluster = series.length === 0 ? '' : ',cluster="prod"'
    const check = {
      expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing"})',
      eval_time: at,
      exp_samples: alerts.map((name) => ({ labels: `{alertname="Coppice${name}"${cluster}}`, value: 1 })),
    }
    expectRulesPass(PROMTOOL!, rules, '1h', [{ input_series: series, promql_expr_test: [check] }])
  })
})
