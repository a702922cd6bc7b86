// coppice kv: the key-value store from a shell.
import { definedOptions } from '@coppice/protocol'
import { ExitError, EXIT, exitCodeOf, confirm } from '@coppice/server/internal/base'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { printedCommand, shellOption } from '../../base/command-line.ts'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption, durationOption } from '../../base/options.ts'
import { note, print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { jsonField } from '../../kv/show.ts'
import { valueOfArgument, valueOfFile } from '../../kv/value-argument.ts'
import { addDu } from './kv-du.ts'
import { addGet } from './kv-get.ts'
import { addDiff, addHistory } from './kv-history.ts'
import { addCount, addLs } from './kv-ls.ts'
import { addMerge } from './kv-merge.ts'
import { addPurgeHistory } from './kv-purge-history.ts'
import { addExport, addImport, TRANSFER_TIMEOUT_MS } from './kv-transfer.ts'
import { addUndo } from './kv-undo.ts'
import { addWatch } from './kv-watch.ts'

const DEFAULT_TIMEOUT_MS = 10_000

export function addKv(program: Command): void {
  const kv = program.command('kv').description('read and write keys: get, put, del, ls, watch, history and more')
  addGet(kv)
  addPut(kv)
  addDel(kv)
  addLs(kv)
  addWatch(kv)
  addCondPut(kv)
  addCount(kv)
  addDu(kv)
  addIncr(kv)
  addMerge(kv)
  addHistory(kv)
  addDiff(kv)
  addUndo(kv)
  addPurgeHistory(kv)
  addImport(kv)
  addExport(kv)
}

function addPut(kv: Command): void {
  kv.command('put')
    .description('write a key')
    .argument('<key>')
    .argument('[value]', 'the value; - reads stdin')
    .option('--file <path>', 'the value is the content of this file')
    .option('--if-version <n>', 'only if the key has this version; 0: only if it is missing', countOption(0))
    .option('--if-absent', 'only if the key is missing')
    .addOption(ttlOption())
    .option('--idempotency-key <name>', 'write only once, even if any client repeats the command with this key')
    .addHelpText(
      'after',
      '\nExamples:\n  coppice kv put greeting hello\n  coppice kv put token 4711 --ttl 5m\n  tar c . | coppice kv put backup -\n  coppice kv put logo.png --file logo.png',
    )
    .action(
      async (
        key: string,
        value: string | undefined,
        flags: { file?: string; ifVersion?: number; ifAbsent?: true; ttl?: number | 'keep'; idempotencyKey?: string },
        command: Command,
      ) => {
        const settings = settingsFor(command)
        if ((value === undefined) === (flags.file === undefined))
          throw new ExitError(EXIT.usage, 'give either a value or --file; the value - reads stdin')
        const bytes = await (value === undefined ? valueOfFile(flags.file!) : valueOfArgument(value))
        const { ifVersion, ifAbsent, ttl, idempotencyKey } = flags
        const options = definedOptions({ ttl, idempotencyKey, ifVersion, ifAbsent })
        const result = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.kv.bytes.put(key, bytes, options))
        if ('ok' in result) return showConditional(settings.output === 'json', key, result)
        if (settings.output === 'json') printJson({ key, version: result.version })
        else print(`version ${result.version}`)
      },
    )
}

function addCondPut(kv: Command): void {
  kv.command('cond-put')
    .description('compare-and-swap: write a key only if it has the expected value; exit code 4 otherwise')
    .argument('<key>')
    .argument('<expected>', 'the current value; omit it with --absent')
    .argument('[next]', 'the new value; - reads stdin; omit it with --delete')
    .option('--absent', 'only if the key is missing')
    .option('--delete', 'delete the key instead of writing it')
    .addOption(ttlOption().conflicts('delete'))
    .addHelpText(
      'after',
      '\nExamples:\n  coppice kv cond-put leader a b\n  coppice kv cond-put leader --absent a\n  coppice kv cond-put leader b --delete',
    )
    .action(
      async (
        key: string,
        first: string,
        second: string | undefined,
        flags: { absent?: boolean; delete?: boolean; ttl?: number | 'keep' },
        command: Command,
      ) => {
        const settings = settingsFor(command)
        const [expected, next] = flags.absent === true ? [undefined, first] : [first, second]
        if (flags.absent === true && (second !== undefined || flags.delete === true))
          throw new ExitError(EXIT.usage, 'with --absent, give only the new value, and omit --delete')
        if (flags.delete === true ? next !== undefined : next === undefined)
          throw new ExitError(EXIT.usage, 'give the expected value, followed by either the new value or --delete')
        const from = expected === undefined ? undefined : Buffer.from(expected)
        const vkv = await import('@coppice/vkv')
        const to = next === undefined ? undefined : await valueOfArgument(next)
        const result = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) =>
          db.kv.bytes.condPut(key, from, to ?? vkv.DELETE, { ttl: flags.ttl }),
        )
        showConditional(settings.output === 'json', key, result)
      },
    )
}

function addIncr(kv: Command): void {
  kv.command('incr')
    .description('add to the integer in a key, and print the sum; a missing key counts as 0')
    .argument('<key>')
    .argument('[by]', 'an integer, which may be negative', wholeNumber, 1)
    .option(
      '--ttl <duration>',
      'if the command creates the key, it expires this long after that first increment',
      durationOption,
    )
    .option('--idempotency-key <name>', 'add only once, even if any client repeats the command with this key')
    .addHelpText(
      'after',
      '\nExamples:\n  coppice kv incr visits\n  coppice kv incr stock/42 -- -3\n  coppice kv incr logins/ada --ttl 1m',
    )
    .action(async (key: string, by: number, options: { ttl?: number; idempotencyKey?: string }, command: Command) => {
      const settings = settingsFor(command)
      const { value, version, ttlMs } = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) =>
        db.kv.bytes.increment(key, by, { ttl: options.ttl, idempotencyKey: options.idempotencyKey }),
      )
      if (settings.output === 'json') printJson({ key, value, version, ttlMs })
      else print(String(value))
    })
}

function wholeNumber(text: string): number {
  const number = Number(text)
  if (text.trim() !== '' && Number.isSafeInteger(number)) return number
  throw new InvalidArgumentError('The value must be an integer.')
}

function addDel(kv: Command): void {
  kv.command('del')
    .description('delete a key, or all keys with a prefix; exit code 3 when there was none')
    .argument('[key]')
    .option('--prefix <text>', 'all keys that begin with this')
    .option('-y, --yes', 'do not ask for confirmation')
    .addHelpText(
      'after',
      `
With --prefix, up to 1,000 keys are deleted atomically, and more in batches; keys that are written in the meantime stay. On a terminal, the command
asks before it deletes more than one key. It never asks when stdin or stdout is redirected.

Examples:
  coppice kv del greeting
  coppice kv del --prefix orders/2024/`,
    )
    .action(async (key: string | undefined, { prefix, yes }: { prefix?: string; yes?: boolean }, command: Command) => {
      const settings = settingsFor(command)
      if ((key === undefined) === (prefix === undefined))
        throw new ExitError(EXIT.usage, 'give either a key or --prefix; --prefix "" selects every key')
      if (key === undefined) {
        if (yes !== true && process.stdin.isTTY === true && process.stdout.isTTY === true)
          await confirmDeletion(settings, prefix!)
        return deletePrefix(settings, prefix!)
      }
      const { existed, version } = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.kv.bytes.delete(key))
      if (settings.output === 'json') printJson({ key, existed, version })
      if (!existed) throw new ExitError(EXIT.notFound, `no key ${key}`)
      if (settings.output === 'table') print(`deleted, version ${version}`)
    })
}

async function confirmDeletion(settings: Settings, prefix: string): Promise<void> {
  const count = await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => db.kv.count({ prefix })).catch((error: unknown) => {
    // A token may be allowed to delete keys that it cannot count.
    if (exitCodeOf(error) === EXIT.auth) return undefined
    throw error
  })
  if (count === 0 || (count === 1 && prefix !== '')) return
  const keys = `all ${count === undefined ? '' : `${count} `}keys${prefix === '' ? '' : ` that begin with ${JSON.stringify(prefix)}`}`
  if (!(await confirm(`Delete ${keys} in group ${settings.group}?`)))
    throw new ExitError(EXIT.conditionNotMet, 'nothing was deleted')
}

async function deletePrefix(settings: Settings, prefix: string): Promise<void> {
  const { deleted, first, version } = await withDb(settings, TRANSFER_TIMEOUT_MS, (db) => db.kv.deleteRange({ prefix }))
  if (settings.output === 'json') printJson({ prefix, deleted, first, version })
  if (deleted === 0) throw new ExitError(EXIT.notFound, `no key begins with ${JSON.stringify(prefix)}`)
  if (settings.output === 'json') return
  print(`deleted ${deleted} ${deleted === 1 ? 'key' : 'keys'}, version ${version}`)
  const undo = `kv undo ${shellOption('--prefix', prefix)} --to ${first - 1}${prefix.includes('*') ? ' --literal' : ''}`
  note(`to restore them: ${printedCommand(undo)}`)
}

function ttlOption(): Option {
  const help = 'the key expires after this time (default: never); "keep" keeps its current expiry'
  return new Option('--ttl <duration>', help).argParser((text) => (text === 'keep' ? text : durationOption(text)))
}

type Conditional =
  | { readonly ok: true; readonly version: number }
  | { readonly ok: false; readonly current: { readonly value: Uint8Array; readonly version: number } | undefined }

function showConditional(json: boolean, key: string, result: Conditional): void {
  if (result.ok) {
    if (json) printJson({ key, ok: true, version: result.version })
    else print(`version ${result.version}`)
    return
  }
  const { current } = result
  if (json) printJson({ key, ok: false, ...jsonField('current', current?.value), version: current?.version ?? 0 })
  const has = current === undefined ? 'the key is missing' : `the key has version ${current.version}`
  throw new ExitError(EXIT.conditionNotMet, `${key} is not as expected: ${has}`)
}
