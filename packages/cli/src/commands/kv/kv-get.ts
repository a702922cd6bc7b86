// coppice kv get: prints the value of a key, or the keys of a prefix with their values.
import type { StoredValue } from '@coppice/mergeable'
import { CompactedError } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db, Page } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption } from '../../base/options.ts'
import { endWithReader, note, print, printJson, printValue } from '../../base/output.ts'
import { mergeableOf } from '../../kv/merge-answers.ts'
import { indexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.ts'
import { jsonField, shownName, textOf } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 10_000

interface GetFlags {
  readonly prefix?: string
  readonly limit?: number
  readonly stale?: boolean
  readonly stored?: boolean
  readonly at?: Moment
}

/** How to read and print. */
interface Reading {
  readonly db: Db
  readonly json: boolean
  readonly options: { readonly consistency?: 'stale' }
  readonly at: number | undefined
  /** Whether a mergeable value is shown as its readers see it. The past has only the stored form. */
  readonly showsViews: boolean
}

export function addGet(kv: Command): void {
  kv.command('get')
    .description('print the value of a key, or the keys of a prefix with their values; exit code 3 when there is none')
    .argument('[key]')
    .option('--prefix <text>', 'all keys that begin with this, one per line, each followed by a tab and its value')
    .option('--limit <n>', 'with --prefix: the maximum number of keys', countOption(1))
    .option('--stale', 'allow a stale read from any replica; the JSON output gives its maximum age')
    .option('--stored', 'print a mergeable value in its stored form, not as readers see it')
    .option('--at <moment>', `read the past: ${MOMENT_HELP}`, momentOption)
    .addHelpText(
      'after',
      `
A value is written byte for byte into a file or a pipe. On a terminal, control characters other than line feeds and tabs
are printed as escapes. With --prefix, each line has a key, a tab and the value, with all control characters as escapes.
-o json gives the exact values.

Examples:
  coppice kv get logo.png > logo.png
  coppice kv get --prefix users/
  coppice kv get greeting --stale -o json
  coppice kv get greeting --at 10m`,
    )
    .action(async (key: string | undefined, flags: GetFlags, command: Command) => {
      const { prefix, limit } = flags
      if ((key === undefined) === (prefix === undefined))
        throw new ExitError(EXIT.usage, 'give either a key or --prefix; --prefix "" selects every key')
      if (key !== undefined && limit !== undefined) throw new ExitError(EXIT.usage, '--limit requires --prefix')
      const settings = settingsFor(command)
      await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const at = flags.at === undefined ? undefined : await indexOf(db, flags.at, key ?? prefix!)
        const options = flags.stale === true ? { consistency: 'stale' as const } : {}
        const showsViews = flags.stored !== true && at === undefined
        const reading = { db, json: settings.output === 'json', options, at, showsViews }
        await (key === undefined ? printPrefix(reading, prefix!, limit) : printKey(reading, key))
      })
    })
}

async function printKey({ db, json, options, at, showsViews }: Reading, key: string): Promise<void> {
  const entry = await db.kv.bytes.getEntry(key, { ...options, at })
  if (entry === undefined) throw new ExitError(EXIT.notFound, `no key ${key}`)
  const merged = showsViews ? await mergeableOf(db, key, options) : undefined
  if (merged !== undefined) {
    const { shownView } = await import('../../kv/merged.ts')
    const { view, text } = shownView(merged)
    return json ? printJson({ key, value: view, type: merged.type, version: merged.version }) : printValue(text)
  }
  const { value, version, ttlMs, ageMs } = entry
  // Undefined fields are omitted from the JSON.
  if (json) printJson({ key, ...jsonField('value', value), version, ttlMs, ageMs })
  else printValue(value)
}

async function printPrefix(reading: Reading, prefix: string, limit: number | undefined): Promise<void> {
  const { db, json, options, at, showsViews } = reading
  endWithReader()
  const keys: object[] = []
  let [count, more] = [0, false]
  for await (const page of db.kv.bytes.range({ ...options, prefix, limit, at }).pages()) {
    more = page.more
    count += page.entries.length
    const types = showsViews ? await typesIn(reading, page) : new Map<string, Mergeable>()
    const views = types.size === 0 ? undefined : await import('../../kv/merged.ts')
    const lines: string[] = []
    for (const { key, value, version } of page.entries) {
      const merged = types.size === 0 ? undefined : types.get(nameOf(key))
      const shown = merged && views?.shownView({ ...merged, version, value: textOf(value)! })
      if (!json) lines.push(`${shownName(key)}\t${shownName(shown === undefined ? value : Buffer.from(shown.text))}`)
      else if (merged === undefined) keys.push({ ...jsonField('key', key), ...jsonField('value', value), version })
      else keys.push({ ...jsonField('key', key), value: shown!.view, type: merged.type, version })
    }
    if (lines.length > 0) print(lines.join('\n'))
  }
  if (json) printJson({ keys, more })
  else if (more) note('more keys follow; raise --limit to see them')
  if (count === 0) throw new ExitError(EXIT.notFound, `no key begins with ${JSON.stringify(prefix)}`)
}

type Mergeable = Pick<StoredValue, 'type' | 'typeVersion'>

function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}

/** The types of the mergeable keys of a page. One request reads them from the key history, at the index of the page. */
async function typesIn(
  { db, options }: Reading,
  { entries, index }: Page<{ readonly key: Uint8Array; readonly version: number }>,
): Promise<Map<string, Mergeable>> {
  const types = new Map<string, Mergeable>()
  if (entries.length === 0) return types
  const { recordsAt } = await import('@coppice/vkv/internal')
  const range = { start: entries[0]!.key, through: entries.at(-1)!.key, keysOnly: true }
  try {
    for await (const records of recordsAt(db, index - 1, range, options))
      for (const { key, mergeable } of records) if (mergeable !== undefined) types.set(nameOf(key), mergeable)
  } catch (error) {
    // A cluster that keeps no history can only be asked for each key.
    if (!(error instanceof CompactedError)) throw error
    await Promise.all(
      entries.map(async ({ key, version }) => {
        const name = textOf(key)
        const stored = name === undefined ? undefined : await mergeableOf(db, name, options)
        if (stored?.version === version) types.set(nameOf(key), stored)
      }),
    )
  }
  return types
}
