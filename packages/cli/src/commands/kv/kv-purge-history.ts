// coppice kv purge-history: drops the overwritten and deleted values before a point, on all members.
import { setTimeout as sleep } from 'node:timers/promises'
import type { AdminClient } from '@coppice/clerk'
import { CompactedError, type Index } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { confirm } from '../../base/confirm.js'
import { settingsFor, withAdmin, withDb } from '../../base/context.js'
import { print, printJson } from '../../base/output.js'
import { warn } from '../../base/warnings.js'
import { askReplicas } from '../../change/preview.js'
import { certainIndexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.js'

const DEFAULT_TIMEOUT_MS = 30_000
const POLL_MS = 100

export function addPurgeHistory(kv: Command): void {
  kv.command('purge-history')
    .description('drop the overwritten and deleted values of all keys, on all members')
    .option('--before <moment>', `the oldest state to keep (default: the current one): ${MOMENT_HELP}`, momentOption)
    .option('--yes', 'do not ask for confirmation')
    .addHelpText(
      'after',
      `
No key changes. Reads, watches and "kv undo" can no longer go back before that point, and later backups lack those
values. The command waits until no member would send them to a new one. A purge cannot be undone, and the group cannot return to a release before 0.8.0 afterwards.

Example:
  coppice kv purge-history --yes`,
    )
    .action(async ({ before, yes = false }: { before?: Moment; yes?: boolean }, command: Command) => {
      const settings = settingsFor(command)
      if (!yes && process.stdin.isTTY !== true)
        throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
      const { purgeHistory } = await import('@coppice/vkv/internal')
      const oldest = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const index = before && (await certainIndexOf(db, before, '').catch(oldestKept))
        const part = index === undefined ? 'the whole history' : `the history before version ${index}`
        if (!yes && !(await confirm(`Drop ${part} of all keys?`)))
          throw new ExitError(EXIT.usage, 'nothing was changed')
        return purgeHistory(db, index)
      })
      const timeoutMs = settings.timeoutMs ?? DEFAULT_TIMEOUT_MS
      const late = await withAdmin(settings, timeoutMs, (admin) => membersWithOldLog(admin, oldest, timeoutMs))
      if (late.length > 0)
        warn(
          `${late.join(', ')} may still send purged values to a new member, until a snapshot has been written there, which needs free disk space and release 0.9.0 or later`,
        )
      if (settings.output === 'json') printJson({ before: oldest })
      else print(`dropped the history before version ${oldest}`)
    })
}

/** A time before the retained history leaves nothing to drop from it, but the log may still hold older values. */
function oldestKept(error: unknown): Index {
  if (!(error instanceof CompactedError)) throw error
  return error.floor
}

/** Waits until the members have removed the entries up to `oldest` from their logs. Returns those that have not in time. */
async function membersWithOldLog(admin: AdminClient, oldest: Index, timeoutMs: number): Promise<string[]> {
  for (const until = performance.now() + timeoutMs; ; await sleep(POLL_MS)) {
    const { state } = await admin.getGroup()
    const answers = [...(await askReplicas(admin, state, state.members))]
    const late = answers.flatMap(([id, answer]) => ('silence' in answer || answer.base <= oldest ? id : []))
    if (late.length === 0 || performance.now() > until) return late
  }
}
