// coppice verify: checks that all members have the same state hash at one index. The primary chooses the index, and the
// group keeps serving.
import type { AdminClient } from '@coppice/clerk'
import type { ConfigState } from '@coppice/protocol'
import { ExitError, EXIT } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.js'
import { print, printJson, table } from '../../base/output.js'

/** The default timeout, which is long enough to hash several GiB of state on a busy host. */
const DEFAULT_TIMEOUT_MS = 120_000
/**
 * An attempt can fail because a member restarts or the primary changes while the hashes are computed. The command gives
 * up once it has made TRIES attempts, each at a new index, and has tried for RETRY_MS, which outlasts a failover.
 */
const TRIES = 5
const RETRY_MS = 15_000
const PAUSE_MS = 100

interface Member {
  readonly id: string
  readonly index: number
  readonly hash: string
}

export function addVerify(program: Command): void {
  program
    .command('verify')
    .description('compare the state of all members at one index, while they serve; exit code 4 when they differ')
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const timeoutMs = settings.timeoutMs ?? DEFAULT_TIMEOUT_MS
      const members = await withAdmin(settings, timeoutMs, (admin) => membersAtOneIndex(admin, timeoutMs))
      const isSame = members.every(({ hash }) => hash === members[0]!.hash)
      if (settings.output === 'json') printJson({ equal: isSame, members })
      else
        print(
          table(
            ['id', 'index', 'hash'],
            members.map(({ id, index, hash }) => [id, index, hash]),
          ),
        )
      if (!isSame) throw new ExitError(EXIT.conditionNotMet, 'the members differ at the same index of the log')
    })
}

export async function membersAtOneIndex(admin: AdminClient, timeoutMs: number): Promise<Member[]> {
  const until = performance.now() + timeoutMs
  const retryUntil = performance.now() + Math.min(timeoutMs, RETRY_MS)
  let tries = 0
  for (; tries < TRIES || performance.now() < retryUntil; tries++) {
    const { state } = await admin.getGroup()
    const primary = state.members[0]
    if (primary === undefined) throw new ExitError(EXIT.error, `group ${state.group} has no members yet`)
    const { index, state: begun } = await admin.hash(addressOf(state, primary), 0)
    const members = begun === 'notPrimary' ? undefined : await hashesAt(admin, state, index, until)
    if (members !== undefined) return members
    await pause()
  }
  throw new ExitError(
    EXIT.error,
    `could not compare the members at the same index in ${tries} attempts, because they are changing or restarting; see "coppice status"`,
  )
}

/** Returns undefined if a member has no hash at that index. */
async function hashesAt(
  admin: AdminClient,
  state: ConfigState,
  index: number,
  until: number,
): Promise<Member[] | undefined> {
  const members: Member[] = []
  for (const id of state.members) {
    for (;;) {
      const answer = await admin.hash(addressOf(state, id), index)
      if (answer.state === 'done') {
        members.push({ id, index, hash: answer.hash })
        break
      }
      if (answer.state !== 'running') return undefined
      if (performance.now() > until)
        throw new ExitError(EXIT.error, `${id} is still computing its hash: raise --timeout`)
      await pause()
    }
  }
  return members
}

function addressOf(state: ConfigState, id: string): string {
  return state.servers.find((server) => server.id === id)!.address
}

async function pause(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
}
