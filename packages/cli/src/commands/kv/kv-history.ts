// coppice kv history and kv diff: the past versions of a key, and the keys that have changed since a point in time.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import type { KeyChange } from '@coppice/vkv'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption } from '../../base/options.ts'
import { endWithReader, print, printJson, table } from '../../base/output.ts'
import { indexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.ts'
import { agoText, jsonField, shownName, shownValue } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 10_000

export function addHistory(kv: Command): void {
  kv.command('history')
    .description('list the past versions of a key, newest first; exit code 3 when none is known')
    .argument('<key>')
    .option('--limit <n>', 'the maximum number of versions', countOption(1), 100)
    .addHelpText(
      'after',
      `
The servers keep as many versions as fit into their --history. "kv get KEY --at VERSION" prints a full value.

Examples:
  coppice kv history orders/42
  coppice kv history orders/42 -o json`,
    )
    .action(async (key: string, { limit }: { limit: number }, command: Command) => {
      const settings = settingsFor(command)
      const versions = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const found = []
        for await (const version of db.kv.bytes.history(key)) if (found.push(version) === limit) break
        return found
      })
      if (settings.output === 'json') {
        const shown = versions.map(({ version, value, agoMs }) => ({ version, agoMs, ...jsonField('value', value) }))
        printJson({ key, versions: shown })
      }
      if (versions.length === 0) throw new ExitError(EXIT.notFound, `no history of key ${key} is available`)
      if (settings.output === 'json') return
      const rows = versions.map(({ version, value, agoMs }) => [
        version,
        agoMs === undefined ? 'earlier' : agoText(agoMs),
        value === undefined ? '(gone)' : shownValue(value),
      ])
      print(table(['VERSION', 'AGO', 'VALUE'], rows))
    })
}

export function addDiff(kv: Command): void {
  kv.command('diff')
    .description('list the keys that have changed since an index or a time')
    .argument('[prefix]', 'only keys with this prefix', '')
    .requiredOption('--from <moment>', MOMENT_HELP, momentOption)
    .addHelpText(
      'after',
      `
Each line begins with + (created), - (deleted) or ~ (the value, ttl or session has changed).

Examples:
  coppice kv diff orders/ --from 10m
  coppice kv diff --from 1041 -o json`,
    )
    .action(async (prefix: string, { from }: { from: Moment }, command: Command) => {
      const settings = settingsFor(command)
      endWithReader()
      const changes: object[] = []
      const since = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const index = await indexOf(db, from, prefix)
        for await (const change of db.kv.bytes.changed({ prefix, since: index })) {
          if (settings.output === 'json') changes.push(fieldsOf(change))
          else print(lineOf(change))
        }
        return index
      })
      if (settings.output === 'json') printJson({ from: since, changes })
    })
}

function lineOf({ key, before, now }: KeyChange<Uint8Array, Uint8Array>): string {
  const name = shownName(key)
  if (before === undefined) return `+ ${name} ${shownValue(now!.value)}`
  if (now === undefined) return `- ${name} ${shownValue(before.value)}`
  return `~ ${name} ${shownValue(before.value)} → ${shownValue(now.value)}`
}

function fieldsOf({ key, before, now }: KeyChange<Uint8Array, Uint8Array>): object {
  const side = (entry: typeof now): object | null =>
    entry === undefined ? null : { ...entry, value: undefined, ...jsonField('value', entry.value) }
  return { ...jsonField('key', key), before: side(before), now: side(now) }
}
