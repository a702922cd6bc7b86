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
Keys that exist are replaced, and the imported keys get new versions. The import is not atomic, but it continues through
failovers (--timeout, default 60s, applies to each write) and can be repeated. Whatever is left out is listed, and the
exit code is 8.

A file is checked to its end before anything is written. An export that lacks its last line, or has another number of
keys, is refused. If you edit or filter a file, remove its two lines with "coppiceExport"; a file without them is taken
as it is. Each line has the whole key, so --prefix selects keys, and does not rename them.

A key expires at its "expiresAt", by the clock of this host. If that has passed, the key is counted as expired and
skipped. With --keep-expired, or without "expiresAt", it lives for its "ttlMs". A key of a session or an etcd lease is
left out, because it would never expire. A mergeable value overwrites only a value of the same type. It keeps its rule,
which the servers must have, and is left out if the rule refuses it. Of a file of "consul kv export", the keys whose
flags are dropped are listed.

Of a directory, symbolic links, files above 16 MiB, and paths longer than 1 KiB are left out. A mounted ConfigMap or
Secret gives the names that ls shows. The digest of a directory covers paths and contents; an export of the same files
prints the same digest.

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
The export overwrites nothing, and only you can read its files. It leaves out the queues whose names have the prefix.
Whatever is left out is listed, and the exit code is 8. --from-backup needs no cluster, and is also the way to export from
a busy cluster that keeps no key history.

A name that ends in .jsonl, .ndjson or .json, or - for stdout, gets one line of JSON for each key:
  {"coppiceExport":"begin"}
  {"key":"orders/7","value":"paid"}
  {"key":"code/7","valueBase64":"/wA=","ttlMs":3599000,"expiresAt":"2030-01-31T12:59:59.000Z"}
  {"key":"orders/total","value":"5","type":"counter","typeVersion":1,"accept":"budget"}
  {"coppiceExport":"end","keys":3}
This form holds any key and value. Bytes that are not UTF-8 are in "keyBase64" or "valueBase64". "ttlMs" is the time that
a key had left, and "accept" is the rule of a mergeable value. A key of a session or an etcd lease has the field
"session".

Any other name is a directory, with one file for each key. It cannot hold keys with a ttl, a session or a mergeable type,
keys that are not valid paths, or a/b if there is also a key a. Until the export has finished, the directory has the file
.coppice-export-unfinished, and an import refuses it.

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
