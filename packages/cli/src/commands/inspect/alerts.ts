// coppice alerts: rules for Prometheus, made for this cluster, and a dashboard for Grafana.
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.js'
import { print, printJson } from '../../base/output.js'

const DEFAULT_TIMEOUT_MS = 10_000

export function addAlerts(program: Command): void {
  program
    .command('alerts')
    .description('print rules for Prometheus that tell when somebody must look at this cluster')
    .option('--dashboard', 'print a dashboard for Grafana instead; it needs no cluster')
    .addHelpText(
      'after',
      `
Every server answers Prometheus at /metrics, on the port that it has; in a closed cluster by TLS and with a token.
How long something may last is computed from the cluster's timing and from what its changes of epoch have cost:
print the rules again after a change of either.

Examples:
  coppice alerts > /etc/prometheus/coppice.rules.yml
  coppice alerts --dashboard > coppice.json`,
    )
    .action(async ({ dashboard: wantsDashboard }: { dashboard?: true }, command: Command) => {
      if (wantsDashboard === true) {
        const { dashboard } = await import('../../alerts/dashboard.js')
        return printJson(dashboard())
      }
      const settings = settingsFor(command)
      const { state } = await withAdmin(settings, DEFAULT_TIMEOUT_MS, (admin) => admin.getGroup())
      const { alertRules } = await import('../../alerts/rules.js')
      const { rulesFile, rulesYaml } = await import('../../alerts/rules-file.js')
      const rules = alertRules(state)
      if (settings.output === 'json') printJson(rulesFile(rules))
      else print(rulesYaml(rules))
    })
}
