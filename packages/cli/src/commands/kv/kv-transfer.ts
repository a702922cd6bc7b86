// coppice kv import and kv export: copy keys between the store and files.
import { CompactedError, CoppiceError } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Db } from '@coppice/vkv'
import { Option, type Command } from 'commander'
import { settingsFor, withDb } from '../../base/context.ts'
import { countOption, KEEP_EXPIRED } from '../../base/options.ts'
import type { Settings } from '../../base/settings.ts'
import type { Export } from '../../kv/export.ts'

/** The timeout of a call that is one of many, which is long enough to continue through a failover. */
export const TRANSFER_TIMEOUT_MS = 60_000
const CONCURRENCY = 16

interface ImportFlags {
  readonly prefix: string
  readonly concurrency: number
  readonly resume?: boolean
  readonly ifAbsent?: boolean
  readonly keepExpired?: boolean
}

export function addImport(kv: Command): void {
  kv.command('import')
    .description('store the keys of an exported file, or every file of a directory under its relative path')
    .argument('<path>', 'a file of "kv export" or "consul kv export", - for stdin, or a directory')
    .option('--prefix <text>', "a directory's keys get this prefix; of a file, only the keys with it are stored", '')
    .option('--if-absent', 'leave the keys that exist as they are')
    .addOption(new Option('--resume', 'skip the keys that have the same value already').conflicts('ifAbsent'))
    .option(...KEEP_EXPIRED)
    .option('--concurrency <n>', 'the number of writes at once, each of up to 250 keys', countOption(1), CONCURRENCY)
    .addHelpText(
      'after',
      `
A file is checked to its end before anything is written, and an export that was cut off is refused. Keys expire when
they would have; those that have expired are counted and skipped. Whatever is left out is listed, and the exit code is 8: the
keys of sessions, symbolic links, files above 16 MiB, and paths longer than 1 KiB. A mounted ConfigMap or Secret gives the
names that ls shows. The import continues through failovers (--timeout, default 60s, applies to each write) and can be
repeated. The digest of a directory covers paths and contents; an export of the same files prints the same digest.

Examples:
  coppice kv import ./photos --prefix photos/
  coppice kv import orders.jsonl --if-absent`,
    )
    .action(async (path: string, flags: ImportFlags, command: Command) => {
      const settings = settingsFor(command)
      const { prefix, concurrency, resume = false, ifAbsent = false, keepExpired = false } = flags
      const { prepareImport } = await import('../../kv/import.ts')
      const run = await prepareImport({
        path,
        prefix,
        concurrency,
        resume,
        ifAbsent,
        keepExpired,
        json: settings.output === 'json',
      })
      process.exitCode = await withDb(settings, TRANSFER_TIMEOUT_MS, run)
    })
}

export function addExport(kv: Command): void {
  kv.command('export')
    .description('write keys as they are at one index, into a file of JSON lines or as files below a directory')
    .argument('<path>', 'a new file whose name ends in .jsonl, - for stdout, or a new or empty directory')
    .option('--prefix <text>', 'only keys with this prefix; the paths in a directory lack it', '')
    .option('--from-backup <file>', 'read the keys from this backup, and not from a cluster')
    .option('--identity <file>', 'with --from-backup: the private key of an encrypted file')
    .option('--mergeables <file>', 'with --from-backup: the module with your own mergeable types and rules')
    .addOption(new Option('--concurrency <n>', 'has no effect on an export').hideHelp())
    .addHelpText(
      'after',
      `
JSON lines hold any key and value, with its ttl, or its mergeable type and rule. A directory holds none of those, nor a key that is no
path or lies below another key. Such keys are left out and listed, and the exit code is 8. So are the queues with the
prefix, in both forms. Only you can read the files.

Examples:
  coppice kv export ./restored --prefix photos/
  coppice kv export monday.jsonl --prefix orders/ --from-backup monday.backup`,
    )
    .action(async (path: string, { prefix, fromBackup }: { prefix: string; fromBackup?: string }, command: Command) => {
      const settings = settingsFor(command)
      const { prepareExport } = await import('../../kv/export.ts')
      const write = prepareExport({ path, prefix, json: settings.output === 'json' })
      if (fromBackup === undefined) return void (process.exitCode = await fromCluster(settings, prefix, write))
      const { exportFromBackup } = await import('@coppice/server/internal/backup/operations')
      process.exitCode = await exportFromBackup(settings, fromBackup, prefix, write)
    })
}

async function fromCluster(settings: Settings, prefix: string, write: Export) {
  const { recordsUnder } = await import('@coppice/vkv/internal')
  const run = async (db: Db) => write(recordsUnder(db, Buffer.from(prefix), Date.now), await queuesUnder(db, prefix))
  return withDb(settings, TRANSFER_TIMEOUT_MS, run).catch((error: unknown) => {
    if (!(error instanceof CompactedError)) throw error
    throw new ExitError(
      EXIT.error,
      'the export is incomplete, because the key history does not reach back to its start. Take a backup, and export with --from-backup',
    )
  })
}

async function queuesUnder(db: Db, prefix: string): Promise<Uint8Array[]> {
  const names: Uint8Array[] = []
  try {
    for await (const { name } of db.queues({ prefix })) names.push(Buffer.from(name))
  } catch (error) {
    // The servers have no queues, or no queue can have this prefix.
    if (!(error instanceof CoppiceError && error.code === 'INVALID_ARGUMENT')) throw error
  }
  return names
}
