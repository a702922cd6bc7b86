// coppice backup: all that a group stores, in one file, while it serves; and a look into such a file.
import { backupAt, PIPE, targetAt } from '@coppice/server/internal/backup'
import { CliError, EXIT, messageOf } from '@coppice/server/internal/base'
import { attachToParent } from '@coppice/server/internal/process'
import type { Command } from 'commander'
import { fetchBackup } from '../../backup/fetch-backup.js'
import { naming } from '../../backup/naming.js'
import { describe, factsOf, sizeWords, warningOf } from '../../backup/words.js'
import { settingsFor } from '../../base/context.js'
import { interruptible } from '../../base/interruption.js'
import { addressOption, countOption, durationOption } from '../../base/options.js'
import { note, paint, print, printJson } from '../../base/output.js'
import { BACKUP_KEEP, type Settings } from '../../base/settings.js'

interface BackupFlags {
  readonly from?: string
  readonly every?: number
  readonly keep?: number
}

export function addBackup(program: Command): void {
  const backup = program
    .command('backup')
    .description('write all that a group stores into one file, while it serves')
    .argument('<file>', 'made when all of it is there; - writes to stdout; with --every a directory')
    .option('--from <host:port>', 'the replica to take it from (default: a member that is no primary)', addressOption)
    .option('--every <duration>', 'one now and then, until it is told to end: 1h', durationOption)
    .option('--keep <n>', `with --every: how many of the newest stay (default ${BACKUP_KEEP})`, countOption(1))
    .addHelpText(
      'after',
      `
It holds keys, times to live, locks, sessions and tokens, at one index: every write that was answered before. Without a primary it holds
what one replica has on its disk, and says so. Whoever has the file can read everything: it is made readable for you alone.
"coppice restore" begins a new cluster with it.

Examples:
  coppice backup monday.backup
  coppice backup - | ssh safe 'cat > monday.backup'
  coppice backup /backups --every 1h --keep 24
  coppice backup verify monday.backup`,
    )
    .action(async (path: string, flags: BackupFlags, command: Command) => {
      const settings = settingsFor(command)
      const { from, every: everyMs, keep } = flags
      if (everyMs === undefined) {
        if (keep !== undefined) throw new CliError(EXIT.usage, '--keep is for --every')
        return interruptible((signal) => backUp(settings, path, from, signal))
      }
      if (path === PIPE) throw new CliError(EXIT.usage, 'with --every a directory is needed, not stdout')
      await backUpEvery(settings, path, everyMs, flags)
    })

  backup
    .command('inspect')
    .description('what a backup says of itself; the rest of the file is not read')
    .argument('<file>', '- reads stdin')
    .action(async (path: string, _flags, command: Command) => {
      const { readBackupHead } = await import('@coppice/replica/server')
      const head = await naming(path, readBackupHead(backupAt(path)))
      show(settingsFor(command), factsOf(head), describe(head), warningOf(head))
    })

  backup
    .command('verify')
    .description('read a backup to its end and check all of it; exit code 4 when it is not whole')
    .argument('<file>', '- reads stdin')
    .action(async (path: string, _flags, command: Command) => {
      const { readBackup } = await import('@coppice/replica/server')
      const head = await naming(path, readBackup(backupAt(path)))
      show(settingsFor(command), { whole: true, ...factsOf(head) }, `whole: ${describe(head)}`, warningOf(head))
    })
}

async function backUp(settings: Settings, path: string, from: string | undefined, signal: AbortSignal): Promise<void> {
  const { head, bytes } = await fetchBackup(settings, from, targetAt(path), signal)
  const words = sizeWords(head, bytes)
  if (path !== PIPE)
    return show(settings, { file: path, bytes, ...factsOf(head) }, `${path}: ${words}`, warningOf(head))
  note(words)
  warn(warningOf(head))
}

async function backUpEvery(
  settings: Settings,
  dir: string,
  everyMs: number,
  { from, keep = BACKUP_KEEP }: BackupFlags,
): Promise<void> {
  const { makeDirectory } = await import('@coppice/runtime')
  const { runSchedule } = await import('@coppice/server/internal/backup')
  try {
    makeDirectory(dir)
  } catch (error) {
    throw new CliError(EXIT.error, `${dir} cannot be made: ${messageOf(error)}`)
  }
  const ended = new AbortController()
  attachToParent(() => ended.abort())
  await interruptible((signal) => {
    const either = AbortSignal.any([signal, ended.signal])
    const back = (path: string): Promise<void> => backUp(settings, path, from, either)
    const onFailure = (error: unknown): void => warn(`no backup: ${messageOf(error)}`)
    return runSchedule({ dir, group: settings.group, everyMs, keep }, back, onFailure, either)
  })
}

function show(settings: Settings, json: object, words: string, warning: string | undefined): void {
  if (settings.output === 'json') return printJson(json)
  print(words)
  warn(warning)
}

function warn(warning: string | undefined): void {
  if (warning !== undefined) note(paint('yellow', warning, process.stderr))
}
