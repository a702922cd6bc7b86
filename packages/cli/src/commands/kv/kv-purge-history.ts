// coppice kv purge-history: drops the overwritten and deleted values before a point, on all members.
import type { AdminClient } from '@coppice/clerk'
import { CompactedError, type Index, type ProcessStatus } from '@coppice/protocol'
import { ExitError, EXIT, confirm, deadlineIn, poll } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin, withDb } from '../../base/context.ts'
import { print, printJson } from '../../base/output.ts'
import { warn } from '../../base/warnings.ts'
import { askReplicas } from '../../change/preview.ts'
import { indexOf, MOMENT_HELP, momentOption, type Moment } from '../../kv/moment.ts'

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
values. The command waits until the members have removed them from their logs, and exits with 8 if one has not done so in
time. With --before, it warns if they share a block of the history with later values, which a new member would receive.
A purge cannot be undone.

Example:
  coppice kv purge-history --yes`,
    )
    .action(async ({ before, yes = false }: { before?: Moment; yes?: boolean }, command: Command) => {
      const settings = settingsFor(command)
      if (!yes && process.stdin.isTTY !== true)
        throw new ExitError(EXIT.usage, 'nothing was changed: add --yes to confirm')
      const { purgeHistory } = await import('@coppice/vkv/internal')
      const oldest = await withDb(settings, DEFAULT_TIMEOUT_MS, async (db) => {
        const index = before && (await indexOf(db, before, '').catch(oldestKept))
        const part = index === undefined ? 'the whole history' : `the history before version ${index}`
        if (!yes && !(await confirm(`Drop ${part} of all keys?`)))
          throw new ExitError(EXIT.usage, 'nothing was changed')
        return purgeHistory(db, index)
      })
      const timeoutMs = settings.timeoutMs ?? DEFAULT_TIMEOUT_MS
      const { late, members } = await withAdmin(settings, timeoutMs, (admin) => awaitLogCuts(admin, oldest, timeoutMs))
      const blockEnd = before && endOfMixedBlock(members, oldest)
      if (blockEnd !== undefined)
        warn(
          `purged values share a block of the history with later ones. They cannot be read, but a new member receives them. To drop that block, purge with --before ${blockEnd}`,
        )
      if (settings.output === 'json') printJson({ before: oldest })
      else print(`dropped the history before version ${oldest}`)
      if (late.length > 0)
        throw new ExitError(
          EXIT.incomplete,
          `${late.join(', ')} may still send purged values to a new member, until a snapshot has been written there, which needs free disk space; repeat the command`,
        )
    })
}

/** A time before the retained history leaves nothing to drop from it, but the log may still hold older values. */
function oldestKept(error: unknown): Index {
  if (!(error instanceof CompactedError)) throw error
  return error.floor
}

/** Returns the last index of the blocks that have records of the entries up to `oldest`, if a member keeps one. */
function endOfMixedBlock(members: readonly ProcessStatus[], oldest: Index): Index | undefined {
  const ends = members.flatMap(({ partlyDropped: [first, last] = [Infinity, 0] }) => (first <= oldest ? last : []))
  return ends.length === 0 ? undefined : Math.max(...ends)
}

/** Waits until the members have removed the entries up to `oldest` from their logs. `late` are those that have not in time. */
function awaitLogCuts(
  admin: AdminClient,
  oldest: Index,
  timeoutMs: number,
): Promise<{ late: string[]; members: ProcessStatus[] }> {
  const ask = async () => {
    const { state } = await admin.getGroup()
    const answers = [...(await askReplicas(admin, state, state.members))]
    const late = answers.flatMap(([id, answer]) => ('silence' in answer || answer.base <= oldest ? id : []))
    const members = answers.flatMap(([, answer]) => ('silence' in answer ? [] : answer))
    return { late, members }
  }
  return poll(ask, { until: ({ late }) => late.length === 0, everyMs: POLL_MS, deadline: deadlineIn(timeoutMs) })
}
