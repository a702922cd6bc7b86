// coppice audit: the audit logs of all servers, merged in time order.
import type { AuditEntry } from '@coppice/protocol/internal/routes'
import type { Command } from 'commander'
import { readAudit } from '@coppice/server/internal/security'
import { settingsFor } from '../../base/context.ts'
import { operatorOf } from '../../base/operator.ts'
import { countOption, durationOption } from '../../base/options.ts'
import { endWithReader, jsonText, note, print, table } from '../../base/output.ts'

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
      const { entries, problems } = await readAudit(operatorOf(settings), since, newest)
      if (settings.output === 'json') for (const entry of entries) print(jsonText(entry))
      else
        print(table(['time', 'server', 'group', 'actor', 'from', 'action', 'outcome', 'details'], entries.map(rowOf)))
      for (const problem of problems) note(`entries may be missing: ${problem}`)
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
