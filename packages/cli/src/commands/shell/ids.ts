// coppice ids: a hidden command that gives completion scripts the ids of servers and sessions. The command prints
// nothing if the cluster does not respond quickly.
import { Argument, type Command } from 'commander'
import { settingsFor, withAdmin, withDb } from '../../base/context.ts'
import { LIVE_IDS, type LiveIds } from '../../completion/live-ids.ts'

/** The timeout is short because a user is waiting at a prompt. */
const TIMEOUT_MS = 1_000
const MAX_SESSIONS = 100

export function addIds(program: Command): void {
  program
    .command('ids', { hidden: true })
    .description('ids of the cluster, for completion scripts')
    .addArgument(new Argument('<kind>').choices(LIVE_IDS))
    .action(async (kind: LiveIds, _flags, command: Command) => {
      const end = setTimeout(() => process.exit(0), TIMEOUT_MS)
      const ids = await idsOf(kind, command).catch(() => [])
      clearTimeout(end)
      if (ids.length > 0) process.stdout.write(`${ids.join('\n')}\n`)
    })
}

async function idsOf(kind: LiveIds, command: Command): Promise<(string | number)[]> {
  const settings = { ...settingsFor(command), timeoutMs: TIMEOUT_MS }
  if (kind === 'servers') {
    const { state } = await withAdmin(settings, TIMEOUT_MS, (admin) => admin.getGroup())
    return [...state.configServers, ...state.servers].map(({ id }) => id)
  }
  const ids: number[] = []
  await withDb(settings, TIMEOUT_MS, async (db) => {
    for await (const { id } of db.sessions()) if (ids.push(id) === MAX_SESSIONS) return
  })
  return ids
}
