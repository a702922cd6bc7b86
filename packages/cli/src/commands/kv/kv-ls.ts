// coppice kv ls and kv count: list and count keys.
import { definedOptions } from '@coppice/protocol'
import { Option, type Command } from 'commander'
import type { RangeOptions } from '@coppice/vkv'
import { shellOption } from '../../base/command-line.ts'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption } from '../../base/options.ts'
import { endWithReader, note, print, printJson } from '../../base/output.ts'
import { indexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.ts'
import { jsonField, shownName, textOf } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 10_000

interface SpanFlags {
  readonly start?: string
  readonly after?: string
  readonly end?: string
  readonly through?: string
}
interface LsFlags extends SpanFlags {
  readonly limit?: number
  readonly reverse?: boolean
  readonly long?: boolean
  readonly folders?: boolean
  readonly at?: Moment
}

export function addLs(kv: Command): void {
  spanOptions(kv.command('ls'))
    .description('list keys in byte order')
    .argument('[prefix]', 'only keys with this prefix', '')
    .option(
      '--limit <n>',
      'the maximum number of keys; the option for the next page is printed on stderr',
      countOption(1),
    )
    .option('-r, --reverse', 'list in descending order')
    .option('-l, --long', 'also show the version and size')
    .addOption(
      new Option('--folders', 'cut each key after its next /, and list each such folder once').conflicts('long'),
    )
    .option('--at <moment>', `read the past: ${MOMENT_HELP}`, momentOption)
    .addHelpText(
      'after',
      `
With --limit, the JSON output ends with "more" and "next", which gives the option and key for the next page. Without
--limit, all keys are printed as they arrive; each page of 1,000 is read at one index.

Examples:
  coppice kv ls users/ --limit 10
  coppice kv ls users/ --limit 10 --after users/0017       the next page
  coppice kv ls users/ --limit 1 --reverse                 the last of them
  coppice kv ls --folders
  coppice kv ls --start a --end b -o json`,
    )
    .action(async (prefix: string, flags: LsFlags, command: Command) => {
      const settings = settingsFor(command)
      const json = settings.output === 'json'
      endWithReader()
      const { limit, reverse = false } = flags
      const keys: object[] = []
      let last: Uint8Array | undefined
      let more = false
      await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const store = db.kv.bytes
        const at = flags.at === undefined ? undefined : await indexOf(db, flags.at, prefix ?? '')
        const options: RangeOptions<Uint8Array> = { ...spanOf(prefix, flags), limit, reverse, at }
        const show = (key: Uint8Array, columns = '', fields = {}): void => {
          last = key
          if (json) keys.push({ ...jsonField('key', key), ...fields })
          else print(columns + shownName(key))
        }
        if (flags.long === true) {
          for await (const page of store.sizes(options).pages()) {
            more = page.more
            for (const { key, version, bytes } of page.entries)
              show(key, `${String(version).padStart(10)} ${String(bytes).padStart(9)} `, { version, bytes })
          }
        } else if (flags.folders === true) {
          // Only a further entry shows that the last folder is not the end of the range.
          let shown = 0
          for await (const key of store.children({ ...options, limit: undefined })) {
            more = shown++ === limit
            if (more) break
            show(key)
          }
        } else {
          for await (const page of store.keys(options).pages()) {
            more = page.more
            for (const key of page.entries) show(key)
          }
        }
      })
      const option = reverse ? 'end' : 'after'
      if (json) printJson({ keys, more, ...(more && last !== undefined ? { next: jsonField(option, last) } : {}) })
      else if (more && last !== undefined) note(`more keys follow; ${nextPageAdvice(`--${option}`, last)}`)
    })
}

function nextPageAdvice(flag: string, last: Uint8Array): string {
  const key = textOf(last)
  if (key !== undefined && !key.includes('\0')) return `for the next page, add ${shellOption(flag, key)}`
  return `the last key is binary and cannot be an argument of ${flag}, so use another --limit`
}

export function addCount(kv: Command): void {
  spanOptions(kv.command('count'))
    .description('count keys, at one index')
    .argument('[prefix]', 'only keys with this prefix', '')
    .addHelpText('after', '\nExamples:\n  coppice kv count\n  coppice kv count users/')
    .action(async (prefix: string, flags: SpanFlags, command: Command) => {
      const settings = settingsFor(command)
      const count = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.kv.bytes.count(spanOf(prefix, flags)))
      if (settings.output === 'json') printJson({ count })
      else print(String(count))
    })
}

function spanOptions(command: Command): Command {
  return command
    .option('--start <key>', 'only keys at or after this one')
    .option('--after <key>', 'only keys after this one')
    .option('--end <key>', 'only keys before this one')
    .option('--through <key>', 'only keys at or before this one')
}

function spanOf(prefix: string, { start, after, end, through }: SpanFlags): RangeOptions<Uint8Array> {
  return definedOptions({ prefix, start, after, end, through })
}
