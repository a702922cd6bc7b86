// coppice backup: writes the whole cluster into one file while it serves, and examines such files.
import { writeFileSync } from 'node:fs'
import { DEFAULT_GROUP, whenAborted, type BackupHead, type BackupManifest, type ClusterId } from '@coppice/protocol'
import { checkLocation, encrypterFor, isS3, newIdentity, PIPE, Schedule } from '@coppice/server/internal/backup'
import { contentOf, fileNameOf, pathBelow, targetAt, unrelatedClusters } from '@coppice/server/internal/backup'
import { lostField, LostValuesError, missingInFile, type MissingItem } from '@coppice/server/internal/backup'
import type { BackupTarget } from '@coppice/server/internal/backup'
import { ExitError, EXIT, messageOf, sendResult } from '@coppice/server/internal/base'
import { attachToParent } from '@coppice/server/internal/process'
import { Option, type Command } from 'commander'
import { contentsOf, describe, describeContents, factsOf, warningsOf } from '../../backup/describe.js'
import type { Fetched } from '../../backup/fetch-backup.js'
import { ASK_TIMEOUT_MS } from '../../backup/find-replica.js'
import type { BackupPlan, BackupRequest } from '../../backup/plan-backup.js'
import { lackingGroups, missingGroups } from '../../backup/omissions.js'
import type { OpenedBackup } from '../../backup/open-backup.js'
import { reportMissing } from '../../backup/report-missing.js'
import { settingsFor, withAdmin } from '../../base/context.js'
import { interruptible } from '../../base/interruption.js'
import { addressOption, countOption, durationOption } from '../../base/options.js'
import { bytesText, note, paint, print, printJson } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { BACKUP_KEEP } from '../../settings/table.js'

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
    .option('--identity <file>', 'the private key of an encrypted file, for ls, inspect, verify and extract')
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
the CA, that cluster has another URL. An existing file is replaced only if it is a backup of this cluster that holds no more
than the new one. S3 is configured by the standard AWS_* variables, and by HTTPS_PROXY.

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
        withCaKey: settings.encryptTo !== undefined || settings.plaintextCaKey,
      }
      await checkLocation(path)
      if (settings.encryptTo !== undefined) await encrypterFor(settings.encryptTo)
      if (everyMs === undefined) {
        if (keep !== undefined) throw new ExitError(EXIT.usage, '--keep requires --every')
        return sendResult(await interruptible((signal) => backUp(settings, path, sequence, request, signal)))
      }
      if (path === PIPE) throw new ExitError(EXIT.usage, '--every requires a directory, not stdout')
      await backUpEvery(settings, request, { location: path, everyMs, keep: keep ?? BACKUP_KEEP })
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
      await (await import('../../backup/list-backups.js')).printBackups(settings, location)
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
      reading(command, path, async (settings, { groups, manifest }) => {
        const { readBackup } = await import('@coppice/replica/server')
        const heads: BackupHead[] = []
        let lost: MissingItem[] = []
        for await (const section of groups) {
          heads.push(await readBackup(section.bytes))
          lost = lost.concat(missingInFile(section.head.group, section.lost))
        }
        const whole = lost.length === 0 && lackingGroups(manifest).length === 0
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
      reading(command, path, async (settings, { groups }) => {
        const { codeInUse, writeArchive } = await import('@coppice/server/internal/machines')
        const { makeDirectory } = await import('@coppice/runtime')
        // The directory is created even if it stays empty, so that --machines can name it.
        makeDirectory(directory)
        const files: string[] = []
        for await (const section of groups) {
          const code = codeInUse(section.settings.code, section.head.version)
          if (code !== undefined) files.push(writeArchive(directory, section.head.group, code))
        }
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

/** Reads more than the start of the file only if that does not show whether values are missing. */
async function inspect(settings: Settings, { head, manifest, groups }: OpenedBackup): Promise<void> {
  const lost = manifest?.hasAllValues === true ? 0 : await countLostValues(groups)
  const contents = contentsOf(manifest, lost)
  show(settings, '', contents, [head], manifest)
  if (settings.output !== 'json') print(describeContents(contents))
}

/** Returns undefined if the file is damaged or cut off. */
async function countLostValues(groups: OpenedBackup['groups']): Promise<number | undefined> {
  const { BackupError, readBackup } = await import('@coppice/replica/server')
  let count = 0
  try {
    for await (const section of groups) {
      // A section lists its lost values only after it has been read.
      await readBackup(section.bytes)
      count += section.lost.length
    }
  } catch (error) {
    if (!(error instanceof BackupError)) throw error
    return undefined
  }
  return count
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
  const { withBackupToExamine } = await import('../../backup/read-backups.js')
  await withBackupToExamine(settings, path, (file) => work(settings, file))
}

/** With a sequence number, `destination` is the directory of a schedule. `failure` is set if the file lacks values. */
async function backUp(
  settings: Settings,
  destination: string,
  sequence: number | undefined,
  request: BackupRequest,
  signal: AbortSignal,
): Promise<{ cluster: ClusterId; failure?: string }> {
  const atMs = Date.now()
  const named = sequence === undefined ? targetAt(destination) : undefined
  const { hasLostGroup, planBackup } = await import('../../backup/plan-backup.js')
  const { fetchBackup } = await import('../../backup/fetch-backup.js')
  const { existingAt, refuseToReplace } = await import('../../backup/replacement.js')
  const existing = named && (await existingAt(settings, destination))
  signal.throwIfAborted()
  const plan = await new Promise<BackupPlan>((resolve, reject) => {
    const forget = whenAborted(signal, () => reject(signal.reason as Error))
    planBackup(settings, request).then(resolve, reject).finally(forget)
  })
  const { manifest, sources, unavailable } = plan
  const staleIn = (heads: readonly BackupHead[]): BackupHead[] =>
    heads.filter(({ group, epoch }) => epoch < (sources.get(group)!.epoch ?? 0))
  const check = ({ heads, lost }: Fetched): void => {
    const lacksData = lost.length > 0 || staleIn(heads).length > 0
    const isEncrypted = settings.encryptTo !== undefined
    if (existing !== undefined) refuseToReplace(destination, existing, { manifest, heads, lacksData, isEncrypted })
  }
  let path = destination
  const targetFor = (head: BackupHead, mayLackValues: boolean): BackupTarget => {
    if (sequence === undefined) return named!
    // A file of `--group main` has the same kind of name as a whole one, which it must not push out of a schedule.
    const lacksGroups = head.group === DEFAULT_GROUP && lackingGroups(manifest).length > 0
    const content = contentOf(head, manifest, lacksGroups || mayLackValues || staleIn([head]).length > 0)
    path = pathBelow(destination, fileNameOf(head.group, { atMs, sequence, content }))
    return targetAt(path)
  }
  const fetched = await fetchBackup(settings, plan, targetFor, check, destination === PIPE, signal).catch(
    async (error: unknown) => {
      // The start of a file lists its groups, and a pipe cannot begin again.
      if (destination === PIPE || signal.aborted || !(await hasLostGroup(settings, plan))) throw error
    },
  )
  if (fetched === undefined) {
    note('a group has been removed meanwhile; beginning again without it')
    return backUp(settings, destination, sequence, request, signal)
  }
  const { heads, bytes, lost } = fetched
  if (path === PIPE) {
    note(`${bytesText(bytes)}, ${describe(heads, manifest)}`)
    warningsOf(heads, manifest).forEach(warn)
  } else show(settings, `${path}: ${bytesText(bytes)}, `, { file: path, bytes, ...lostField(lost) }, heads, manifest)
  reportMissing(lost)
  if (unavailable.length > 0)
    throw new ExitError(EXIT.incomplete, `${path} was written without ${unavailable.join(', ')}`)
  const [stale] = staleIn(heads)
  if (stale !== undefined)
    throw new ExitError(
      EXIT.incomplete,
      `${path} lacks the writes of group ${stale.group} after epoch ${stale.epoch}, because ${stale.from} is not a member any more`,
    )
  const { cluster } = heads[0]!
  if (lost.length === 0) return { cluster }
  // A server shows this message to callers who may not read the keys.
  return { cluster, failure: `${path} lacks keys with damaged values, which "coppice backup verify" lists` }
}

async function backUpEvery(
  settings: Settings,
  request: BackupRequest,
  schedule: { readonly location: string; readonly everyMs: number; readonly keep: number },
): Promise<void> {
  const { makeDirectory } = await import('@coppice/runtime')
  try {
    if (!isS3(schedule.location)) makeDirectory(schedule.location)
  } catch (error) {
    throw new ExitError(EXIT.error, `${schedule.location} cannot be created: ${messageOf(error)}`)
  }
  const ended = new AbortController()
  attachToParent(() => ended.abort())
  await interruptible((signal) => {
    const either = AbortSignal.any([signal, ended.signal])
    let reported = ''
    return new Schedule({
      ...{ ...schedule, folder: '', group: settings.group },
      // A backup does not need the config service. If that does not answer, the first backup is taken at once.
      cluster: () =>
        withAdmin(settings, ASK_TIMEOUT_MS, async (admin) => (await admin.getGroup()).state.clusterId).catch(
          () => undefined,
        ),
      takeBackup: async (dir, sequence) => {
        // The exit code describes the last backup.
        process.exitCode = EXIT.ok
        const { cluster, failure } = await backUp(settings, dir, sequence, request, either)
        if (failure !== undefined) throw new LostValuesError(cluster, failure)
        return cluster
      },
      onFailure: (error) => warn(`the backup failed: ${messageOf(error)}`),
      onWarning: warn,
      onListed: (files, cluster) => {
        const others = unrelatedClusters(files, cluster).join(', ')
        if (others !== '' && others !== reported)
          warn(`${schedule.location} holds backups of another cluster (${others}); see "coppice backup ls"`)
        reported = others
      },
    }).run(either)
  })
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
