// coppice kv watch: prints changes of keys as they are committed.
import { once } from 'node:events'
import { EXIT } from '@coppice/server/internal/base'
import type { Db, WatchEvent } from '@coppice/vkv'
import type { Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { interruptible } from '../../base/interruption.ts'
import { countOption } from '../../base/options.ts'
import { endWithReader, jsonText, print } from '../../base/output.ts'
import { jsonField, shownName } from '../../kv/show.ts'

const DEFAULT_TIMEOUT_MS = 10_000

export function addWatch(kv: Command): void {
  kv.command('watch')
    .description('print each committed change of keys, one per line, until Ctrl-C')
    .argument('[prefix]', 'only keys with this prefix', '')
    .option('--from <n>', 'the first version to print (default: only new changes)', countOption(1))
    .option('--exact', 'watch the argument as one key, not as a prefix')
    .option('--stale', 'let a standby on this host or in this zone serve the watch')
    .addHelpText(
      'after',
      `
The watch continues through failovers and membership changes; --timeout applies only to its start. If the changes that
--from asks for have been compacted, the command prints the oldest available version and exits with code 1.

Examples:
  coppice kv watch users/
  coppice kv watch users/ --from 1042 -o json`,
    )
    .action(async (prefix: string, flags: { from?: number; exact?: boolean; stale?: boolean }, command: Command) => {
      const settings = settingsFor(command)
      const json = settings.output === 'json'
      endWithReader()
      const { from, exact = false, stale = false } = flags
      const follow = async (db: Db, signal: AbortSignal): Promise<void> => {
        const watch = db.kv.bytes.watch(prefix, { from, exact, signal, consistency: stale ? 'stale' : undefined })
        for await (const event of watch) if (event.type !== 'sync') await printChange(event, json, signal)
      }
      await interruptible(async (signal) => {
        try {
          await withDb(settings, DEFAULT_TIMEOUT_MS, (db) => follow(db, signal), signal)
        } catch (error) {
          // A signal is the usual way to end a watch, so it is not reported as an error.
          if (!signal.aborted) throw error
          process.exitCode = EXIT.interrupted
        }
      })
    })
}

type KeyChange = Exclude<WatchEvent<Uint8Array, Uint8Array>, { readonly type: 'sync' }>

/** Waits for stdout to drain, so that a slow reader applies backpressure to the watch. */
async function printChange(event: KeyChange, json: boolean, signal: AbortSignal): Promise<void> {
  const { type, key, version, next } = event
  const value = event.type === 'put' ? event.value : undefined
  const fields = { type, ...jsonField('key', key), ...(value === undefined ? {} : jsonField('value', value)) }
  const line = json
    ? jsonText({ ...fields, version, next })
    : [String(version).padStart(10), type.padEnd(6), shownName(key), value === undefined ? '' : shownName(value)].join(
        ' ',
      )
  print(line.trimEnd())
  if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain', { signal })
}
