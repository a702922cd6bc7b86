// coppice backup: writes the whole cluster into one file while it serves, and examines such files.
import { writeFileSync } from 'node:fs'
import { DEFAULT_GROUP, type BackupHead, type BackupManifest } from '@coppice/protocol'
import {
  checkLocation,
  encrypterFor,
  newIdentity,
  PIPE,
  missingGroups,
  reportMissing,
  type OpenedBackup,
} from '@coppice/server/internal/backup'
import { lostField } from '@coppice/server/internal/backup'
import type { WrittenBackup } from '@coppice/server/internal/backup/operations'
import { ExitError, EXIT, sendResult } from '@coppice/server/internal/base'
import { attachToParent } from '@coppice/server/internal/process'
import { Option, type Command } from 'commander'
import { contentsOf, describe, describeContents, factsOf, warningsOf } from './describe.ts'
import { settingsFor } from '../../base/context.ts'
import { interruptible } from '../../base/interruption.ts'
import { operatorOf } from '../../base/operator.ts'
import { addressOption, countOption, durationOption } from '../../base/options.ts'
import { bytesText, note, paint, print, printJson } from '../../base/output.ts'
import type { Settings } from '../../base/settings.ts'
import { BACKUP_KEEP } from '../../settings/table.ts'

interface BackupFlags {
  readonly from?: string
  readonly prefer?: string
  readonly sequence?: number
  readonly every?: number
  readonly keep?: number
  readonly withHistory: boolean
}

const FILE =
  'a path or s3://BUCKET/KEY; a directory or a prefix with a final slash means its newest backup; - reads stdin'

export function addBackup(program: Command): void {
  const backup = program
    .command('backup')
    .description('write the whole cluster into one file, while it serves')
    .argument('<file>', 'a path or s3://BUCKET/KEY; - writes to stdout; with --every a directory or a prefix')
    .option('--encrypt-to <age1…>', "encrypt for these public keys, and include the key of the cluster's CA")
    .option('--plaintext-ca-key', 'include the key of the CA although the file is not encrypted')
    .addOption(noHistoryOption())
    .option('--identity <file>', 'the private key of an encrypted file, to read it or to replace it')
    .option('--cluster <id>', 'for ls, inspect, verify and extract: one of the histories in a directory of backups')
    .option('--from <host:port>', 'the replica to read from (default: a member that is not the primary)', addressOption)
    .addOption(
      new Option('--prefer <host:port>', 'prefer this replica for the groups of which it is a member').hideHelp(),
    )
    .addOption(
      new Option('--sequence <n>', 'write one file of a schedule into the directory')
        .argParser(countOption(1))
        .hideHelp(),
    )
    .option('--every <duration>', 'repeat at this interval until the command is stopped: 1h', durationOption)
    .option('--keep <n>', `with --every: the number of files to keep (default ${BACKUP_KEEP})`, countOption(1))
    .addHelpText(
      'after',
      `
The file holds every group with its keys, locks, sessions, tokens, settings and state machine code; with --group, that group alone. Every
write that was acknowledged before the command started is in it. "coppice init --restore" starts a new cluster from it. Without the key of
the CA, that cluster has another URL. S3 is configured by the standard AWS_* variables, and by HTTPS_PROXY.

An existing file is replaced only if it is a backup of this cluster, and the new backup holds all that it does. The
command keeps the file, and exits with code 4, in these cases:
  - It cannot read the file as a backup. An encrypted file needs --identity for that.
  - The file is a backup of another cluster.
  - The file has a group, newer data or the CA's key that the new backup lacks.
  - The new backup is incomplete, because values are damaged or recent writes are missing.
  - The file is encrypted, and the new backup is not.
On a host that must not have the private key, take encrypted backups with --every, or use a new name each time.

S3 credentials that may only write cannot see an existing object. With those, the command writes only a complete backup,
and asks the server to refuse it if the object exists. A server without conditional writes (If-None-Match) replaces the
object.

Examples:
  coppice backup monday.backup
  coppice backup verify monday.backup
  coppice backup secret.backup --encrypt-to "$(coppice backup keygen backup.key)"
  coppice backup ./backups --every 1h --keep 24
  coppice backup ls s3://my-bucket/coppice/`,
    )
    .action(async (path: string, flags: BackupFlags, command: Command) => {
      // The group of a URL or a variable is meant for applications, and must not narrow a backup.
      const oneGroup = command.optsWithGlobals()['group'] !== undefined
      const settings = { ...settingsFor(command), ...(!oneGroup && { group: DEFAULT_GROUP }) }
      const { from, prefer, sequence, every: everyMs, keep } = flags
      const request = {
        oneGroup,
        from,
        prefer,
        withoutHistory: !flags.withHistory,
        encryptTo: settings.encryptTo,
        withCaKey: settings.encryptTo !== undefined || settings.plaintextCaKey,
      }
      await checkLocation(path)
      if (settings.encryptTo !== undefined) await encrypterFor(settings.encryptTo)
      const { backUp, backUpEvery } = await import('@coppice/server/internal/backup/operations')
      const job = {
        operator: operatorOf(settings),
        request,
        onWritten: (file: WrittenBackup) => showWritten(settings, file),
      }
      if (everyMs === undefined) {
        if (keep !== undefined) throw new ExitError(EXIT.usage, '--keep requires --every')
        return sendResult(await interruptible((signal) => backUp(job, path, sequence, signal)))
      }
      if (path === PIPE) throw new ExitError(EXIT.usage, '--every requires a directory, not stdout')
      const schedule = { location: path, everyMs, keep: keep ?? BACKUP_KEEP }
      const ended = new AbortController()
      attachToParent(() => ended.abort())
      await interruptible((signal) => backUpEvery(job, schedule, warn, AbortSignal.any([signal, ended.signal])))
    })

  backup
    .command('ls')
    .description('list the scheduled backups in a directory or below an S3 prefix, by the cluster that wrote them')
    .argument('[location]', 'a directory or s3://BUCKET/PREFIX (default: COPPICE_BACKUP_TO)')
    .action(async (given: string | undefined, _flags, command: Command) => {
      const settings = settingsFor(command)
      const location = given ?? settings.backupTo
      if (location === undefined)
        throw new ExitError(EXIT.usage, 'give a directory or s3://BUCKET/PREFIX, or set COPPICE_BACKUP_TO')
      await (await import('./print-backups.ts')).printBackups(settings, location)
    })

  backup
    .command('inspect')
    .description('describe a backup file, and say whether it is partial and has the key history')
    .argument('<file>', FILE)
    .action((path: string, _flags, command: Command) => reading(command, path, inspect))

  backup
    .command('verify')
    .description(
      'read and check a whole backup file; exit code 4 if it is damaged or cut off, 8 if it lacks groups or keys',
    )
    .argument('<file>', FILE)
    .action((path: string, _flags, command: Command) =>
      reading(command, path, async (settings, file) => {
        const { verifyBackup } = await import('@coppice/server/internal/backup/operations')
        const { manifest } = file
        const { heads, lost, whole } = await verifyBackup(file)
        show(settings, whole ? 'whole: ' : 'partial: ', { whole, ...lostField(lost) }, heads, manifest)
        reportMissing(lost)
        if (missingGroups(manifest).length > 0) process.exitCode = EXIT.incomplete
      }),
    )

  backup
    .command('extract')
    .description('write the state machine code of a backup file into a directory, for --machines')
    .argument('<file>', FILE)
    .argument('<directory>', 'receives one file GROUP.machine for each group that has a custom state machine')
    .action((path: string, directory: string, _flags, command: Command) =>
      reading(command, path, async (settings, file) => {
        const { extractCode } = await import('@coppice/server/internal/backup/operations')
        const files = await extractCode(file, directory)
        if (settings.output === 'json') printJson({ files })
        else print(files.length === 0 ? 'the file holds no state machine code' : files.join('\n'))
      }),
    )

  backup
    .command('keygen')
    .description('create a key pair for encrypted backup files, and print the public key')
    .argument('<file>', 'receives the private key; keep it away from the cluster and from its backups')
    .action(async (path: string, _flags, command: Command) => {
      const { text, recipient } = await newIdentity()
      try {
        writeFileSync(path, text, { flag: 'wx', mode: 0o600, flush: true })
      } catch (error) {
        throw new ExitError(EXIT.error, `${path} cannot be created: ${(error as Error).message}`)
      }
      if (settingsFor(command).output === 'json') printJson({ file: path, recipient })
      else print(recipient)
    })
}

async function inspect(settings: Settings, file: OpenedBackup): Promise<void> {
  const { countLostValues } = await import('@coppice/server/internal/backup/operations')
  const { head, manifest } = file
  const contents = contentsOf(manifest, await countLostValues(file))
  show(settings, '', contents, [head], manifest)
  if (settings.output !== 'json') print(describeContents(contents))
}

function noHistoryOption(): Option {
  const option = new Option('--no-history', 'leave out the overwritten and deleted values of keys')
  // Under its own name, the flag would be read as the servers' setting --history.
  option.attributeName = () => 'withHistory'
  return option
}

async function reading(
  command: Command,
  path: string,
  work: (settings: Settings, file: OpenedBackup) => Promise<void>,
): Promise<void> {
  const settings = settingsFor(command)
  const { withBackupToExamine } = await import('@coppice/server/internal/backup/operations')
  await withBackupToExamine(settings, path, (file) => work(settings, file))
}

function showWritten(settings: Settings, { path, bytes, heads, lost, manifest }: WrittenBackup): void {
  if (path !== PIPE)
    return show(settings, `${path}: ${bytesText(bytes)}, `, { file: path, bytes, ...lostField(lost) }, heads, manifest)
  note(`${bytesText(bytes)}, ${describe(heads, manifest)}`)
  warningsOf(heads, manifest).forEach(warn)
}

function show(
  settings: Settings,
  prefix: string,
  fields: object,
  heads: readonly BackupHead[],
  manifest: BackupManifest | undefined,
): void {
  const warnings = warningsOf(heads, manifest)
  if (settings.output === 'json') return printJson({ ...fields, ...factsOf(heads, manifest), warnings })
  print(prefix + describe(heads, manifest))
  warnings.forEach(warn)
}

function warn(warning: string): void {
  note(paint('yellow', warning, process.stderr))
}
