// coppice kv get: prints the value of a key, or the keys of a prefix with their values.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.js'
import { countOption } from '../../base/options.js'
import { endWithReader, note, print, printJson, printValue } from '../../base/output.js'
import { mergeableOf, shownView } from '../../kv/merged.js'
import { indexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.js'
import { jsonField, shownName, textOf } from '../../kv/show.js'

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
With --prefix, tabs, line ends and other control characters are printed as escapes; -o json gives the exact values.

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
        const at = flags.at === undefined ? undefined : await indexOf(db, flags.at)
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
    const mergeables = await Promise.all(
      page.entries.map(async ({ key }) => {
        const name = showsViews ? textOf(key) : undefined
        return name === undefined ? undefined : mergeableOf(db, name, options)
      }),
    )
    for (const [i, { key, value, version }] of page.entries.entries()) {
      const merged = mergeables[i]
      const shown = merged && shownView(merged)
      if (!json) print(`${shownName(key)}\t${shownName(shown === undefined ? value : Buffer.from(shown.text))}`)
      else if (merged === undefined) keys.push({ ...jsonField('key', key), ...jsonField('value', value), version })
      else keys.push({ ...jsonField('key', key), value: shown!.view, type: merged.type, version: merged.version })
    }
  }
  if (json) printJson({ keys, more })
  else if (more) note('more keys follow; raise --limit to see them')
  if (count === 0) throw new ExitError(EXIT.notFound, `no key begins with ${JSON.stringify(prefix)}`)
}
