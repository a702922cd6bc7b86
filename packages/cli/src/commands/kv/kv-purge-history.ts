// coppice kv purge-history: drops the overwritten and deleted values before a point, on all members.
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { confirm } from '../../base/confirm.js'
import { settingsFor, withDb } from '../../base/context.js'
import { print, printJson } from '../../base/output.js'
import { certainIndexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.js'

const DEFAULT_TIMEOUT_MS = 30_000

export function addPurgeHistory(kv: Command): void {
  kv.command('purge-history')
    .description('drop the overwritten and deleted values of all keys, on all members')
    .option('--before <moment>', `the oldest state to keep (default: the current one): ${MOMENT_HELP}`, momentOption)
    .option('--yes', 'do not ask for confirmation')
    .addHelpText(
      'after',
      `
No key changes. Reads, watches and "kv undo" can no longer go back before that point, and later backups lack those
values. This cannot be undone, and the group cannot return to a release before 0.8.0 afterwards.

Example:
  coppice kv purge-history --yes`,
    )
    .action(async ({ before, yes = false }: { before?: Moment; yes?: boolean }, command: Command) => {
      const settings = settingsFor(command)
      if (!yes && process.stdin.isTTY !== true)
        throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
      const { purgeHistory } = await import('@coppice/vkv/internal')
      const oldest = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const index = before && (await certainIndexOf(db, before, ''))
        const part = index === undefined ? 'the whole history' : `the history before version ${index}`
        if (!yes && !(await confirm(`Drop ${part} of all keys?`)))
          throw new ExitError(EXIT.usage, 'nothing was changed')
        return purgeHistory(db, index)
      })
      if (settings.output === 'json') printJson({ before: oldest })
      else print(`dropped the history before version ${oldest}`)
    })
}
