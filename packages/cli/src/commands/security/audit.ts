// coppice audit: the audit logs of all servers, merged in time order.
import type { AuditEntry } from '@coppice/monitoring/diagnostics'
import { EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { httpWayTo } from '../../base/ask-http.js'
import { askServers, serversOf } from '../../base/ask-servers.js'
import { settingsFor, withAdmin } from '../../base/context.js'
import { countOption, durationOption } from '../../base/options.js'
import { endWithReader, jsonText, note, print, table } from '../../base/output.js'
import { tokenNamesIn } from '../../security/group-tokens.js'

const TIMEOUT_MS = 10_000

export function addAudit(program: Command): void {
  program
    .command('audit')
    .description('show who changed tokens, members, groups or certificates, and who was refused')
    .option('--since <duration>', 'only entries of this recent period: 1h, 7d', durationOption)
    .option('-n, --newest <n>', 'the number of entries to show', countOption(1), 100)
    .addHelpText(
      'after',
      `
The entries cover all groups. Each server keeps its own in its data directory. In a secured cluster, run this command on one of its hosts with
--data. With -o json, it prints one JSON object per line.

Examples:
  coppice audit --since 7d --data /var/lib/coppice
  coppice audit -o json | jq 'select(.outcome == "denied")'`,
    )
    .action(async ({ since, newest }: { since?: number; newest: number }, command: Command) => {
      endWithReader()
      const settings = settingsFor(command)
      const { state } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getGroup())
      const path = `/audit?since=${since === undefined ? 0 : Math.max(0, Date.now() - since)}&limit=${newest}`
      const { answers, failures } = await askServers<AuditEntry[]>(serversOf(state), path, await httpWayTo(settings))
      if (answers.length === 0) throw (failures.find(({ error }) => error.exitCode === EXIT.auth) ?? failures[0]!).error
      const found = answers
        .flatMap(({ value }) => value)
        .sort((x, y) => Date.parse(x.time) - Date.parse(y.time))
        .slice(-newest)
      // Config servers do not store tokens, so their audit entries identify a token only by its fingerprint. Look up
      // the names.
      const unnamed = found
        .filter(({ actor }) => actor.kind === 'token' && actor.name === undefined)
        .map(({ group }) => group)
      const names = unnamed.length === 0 ? new Map<string, string>() : await tokenNamesIn(settings, unnamed)
      const entries = found.map((entry) => {
        const { actor, group } = entry
        return { ...entry, actor: { ...actor, name: actor.name ?? names.get(`${group} ${actor.fingerprint}`) } }
      })
      if (settings.output === 'json') for (const entry of entries) print(jsonText(entry))
      else
        print(table(['time', 'server', 'group', 'actor', 'from', 'action', 'outcome', 'details'], entries.map(rowOf)))
      for (const { error } of failures) note(`entries may be missing: ${error.message}`)
    })
}

function rowOf({ time, server, group, actor, action, outcome, details = {}, suppressed }: AuditEntry): string[] {
  const who =
    actor.kind === 'anonymous' ? 'anonymous' : `${actor.kind} ${actor.name ?? actor.fingerprint ?? '(malformed)'}`
  const fields = Object.entries({ ...details, suppressed }).filter(([, value]) => value !== undefined && value !== null)
  const text = fields
    .map(([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`)
    .join(' ')
  return [time, server, group, who, actor.address, action, outcome, text]
}
