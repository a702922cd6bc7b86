// Writes the tables of the manual that the source defines: the limits and defaults, the server settings, the alerts and
// the audit log's actions. The schema of the Helm chart also gets the names of the settings, and the command's reference
// is written whole.
import { readFileSync, writeFileSync } from 'node:fs'
import { posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import { format, resolveConfig } from 'prettier'
import { alertRules } from '../packages/cli/src/alerts/rules.ts'
import { SERVER_SETTINGS } from '../packages/cli/src/settings/table.ts'
import { AUDIT_ACTIONS } from '../packages/protocol/src/monitoring/audit-actions.ts'
import { DEFAULT_PARAMS } from '../packages/protocol/src/index.ts'
import { commandReference } from './command-docs.mjs'
import { LIMIT_TABLES, QUEUE_OPTIONS } from './doc-limits.mjs'

/** Replaces the first table below a heading. */
function withTable(page, heading, columns, rows) {
  const table = [columns, columns.map(() => '-'), ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('')
  const place = new RegExp(`(^#+ ${heading}\\n[^]*?)(?:^\\|.*\\n)+`, 'm')
  if (!place.test(page)) throw new Error(`the page has no table below the heading "${heading}"`)
  return page.replace(place, (_, before) => before + table)
}

function withSettings(page) {
  const rows = SERVER_SETTINGS.map(({ flag, variable, help, default: byDefault, isStored, page: link }) => {
    const isNegated = flag.startsWith('--no-')
    const meaning = help.replace(/\w+:\/\/\S+/g, '`$&`') + (byDefault && !isNegated ? ` (default: ${byDefault})` : '')
    const environment = `\`${variable}\`${isNegated ? ' set to `false`' : ''}`
    return [`[\`${flag}\`](${posix.relative('reference', link)})`, environment, isStored ? 'yes' : 'no', meaning]
  })
  return withTable(page, 'Server settings', ['flag', 'environment', 'stored', 'meaning'], rows)
}

function withSettingNames(schema) {
  const names = JSON.stringify(SERVER_SETTINGS.map(({ name }) => name))
  return schema.replace(/(?<="propertyNames": \{\s*"enum": )\[[^\]]*\]/, names)
}

/** Shows Prometheus's templates as placeholders. */
function withPlaceholders(summary) {
  return summary
    .replaceAll(/\{\{ with (\S+) \}\}(.*?)\{\{ \. \}\}\{\{ else \}\}.*?\{\{ end \}\}/g, '$2{{ $1 }}')
    .replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, label) => `\`${label.toUpperCase()}\``)
    .replaceAll(/\{\{ \$value.*?\}\}/g, '`N`')
}

function withAlerts(page) {
  const rows = alertRules({ params: DEFAULT_PARAMS, history: [] }).map((rule) => [
    `\`${rule.alert}\``,
    rule.labels.severity,
    rule.for,
    withPlaceholders(rule.annotations.summary),
  ])
  return withTable(page, 'Alerts', ['alert', 'severity', 'after', 'summary'], rows)
}

function withAuditActions(page) {
  const rows = Object.entries(AUDIT_ACTIONS).map(([action, occasion]) => [`\`${action}\``, occasion])
  return withTable(page, 'Actions', ['action', 'recorded when'], rows)
}

function withTables(page, tables) {
  return Object.entries(tables).reduce(
    (text, [heading, [columns, ...rows]]) => withTable(text, heading, columns, rows),
    page,
  )
}

const FILES = {
  'docs/reference/limits.md': (page) => withTables(page, LIMIT_TABLES),
  'docs/guide/queues.md': (page) => withTables(page, { Options: QUEUE_OPTIONS }),
  'docs/reference/settings.md': withSettings,
  'deploy/helm/coppice/values.schema.json': withSettingNames,
  'docs/reference/telemetry.md': (page) => withAuditActions(withAlerts(page)),
  'docs/reference/command.md': commandReference,
}

/** Returns the path of each file with such a table, and the text that it should have. */
export function filesWithTables() {
  return Promise.all(
    Object.entries(FILES).map(async ([file, rewrite]) => {
      const path = fileURLToPath(new URL(`../${file}`, import.meta.url))
      const options = { ...(await resolveConfig(path)), filepath: path }
      return { path, text: await format(rewrite(readFileSync(path, 'utf8')), options) }
    }),
  )
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  for (const { path, text } of await filesWithTables()) writeFileSync(path, text)
