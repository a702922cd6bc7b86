// coppice verify: checks that all members have the same state hash at one index, which the primary chooses. Each member
// then reads all bytes of its store, and repairs what it can. The group keeps serving.
import { setTimeout as sleep } from 'node:timers/promises'
import type { AdminClient } from '@coppice/clerk'
import { configurationOf, type ConfigState, type ScrubReport, type Deadline } from '@coppice/protocol'
import { printedCommand, ExitError, EXIT, deadlineIn, poll } from '@coppice/server/internal/base'
import type { Command } from 'commander'
import { settingsFor, withAdmin } from '../../base/context.ts'
import { note, print, printJson, table } from '../../base/output.ts'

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

/** The result of a member's scrub. */
interface Store extends Pick<ScrubReport, 'damaged' | 'problems'> {
  readonly id: string
  /** False if the member has no disk. */
  readonly checked: boolean
  readonly repairs: number
}

export function addVerify(program: Command): void {
  program
    .command('verify')
    .description('compare the members and check their files; exit code 4 when they differ or damage remains')
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      const timeoutMs = settings.timeoutMs ?? DEFAULT_TIMEOUT_MS
      const { members, stores, standbys } = await withAdmin(settings, timeoutMs, async (admin) => {
        const hashed = await membersAtOneIndex(admin, timeoutMs)
        const { state } = await admin.getGroup()
        // A difference is reported at once.
        const ids = areEqual(hashed) ? state.members : []
        return {
          members: hashed,
          standbys: configurationOf(state).standbys ?? [],
          stores: await Promise.all(ids.map((id) => scrubStore(admin, id, addressOf(state, id), timeoutMs))),
        }
      })
      const isSame = areEqual(members)
      if (standbys.length > 0)
        note(
          `standbys are not compared or checked: ${standbys.join(', ')}. "${printedCommand('status')}" shows their lag`,
        )
      if (settings.output === 'json')
        printJson({ equal: isSame, members, stores, ...(standbys.length > 0 && { uncheckedStandbys: standbys }) })
      else
        print(
          table(
            ['id', 'index', 'hash'],
            members.map(({ id, index, hash }) => [id, index, hash]),
          ),
        )
      if (!isSame) throw new ExitError(EXIT.conditionNotMet, 'the members differ at the same index of the log')
      for (const { id, damaged, repairs } of stores)
        if (damaged + repairs > 0)
          note(`${id} had damaged data (findings: ${damaged}, repairs: ${repairs}); check its disk`)
      const problems = stores.flatMap((store) => store.problems)
      if (problems.length > 0)
        throw new ExitError(EXIT.conditionNotMet, `${problems.join('; ')}; see "${printedCommand('doctor')}"`)
      if (settings.output !== 'json') print(verdictOf(stores))
    })
}

/** Describes a group whose members agree, and in which no damage remains. */
export function verdictOf(stores: readonly Store[]): string {
  const idsOf = (isWanted: (store: Store) => boolean): string =>
    stores.flatMap((s) => (isWanted(s) ? s.id : [])).join(', ')
  const hadDamage = ({ damaged, repairs }: Store): boolean => damaged + repairs > 0
  const parts = [
    [idsOf((store) => store.checked && !hadDamage(store)), (ids: string) => `The files of ${ids} are intact.`],
    [idsOf(hadDamage), (ids: string) => `The files of ${ids} had damage, and all current data is intact now.`],
    [
      idsOf(({ checked }) => !checked),
      (ids: string) => `The files of ${ids} were not checked, because a member without a disk has none.`,
    ],
  ] as const
  const state = stores.length === 1 ? 'The group has one member.' : `All ${stores.length} members have the same state.`
  return [state, ...parts.flatMap(([ids, sentence]) => (ids === '' ? [] : sentence(ids)))].join(' ')
}

/** Puts the member's name before the message of an error, whose code decides the exit code. */
function naming(id: string, what: string): (error: Error) => never {
  return (error) => {
    error.message = `${id} ${what}: ${error.message}`
    throw error
  }
}

function areEqual(members: readonly Member[]): boolean {
  return members.every(({ hash }) => hash === members[0]!.hash)
}

/** A large store takes long, so the timeout limits only the time in which the member makes no progress. */
export async function scrubStore(admin: AdminClient, id: string, address: string, timeoutMs: number): Promise<Store> {
  const first = await admin.scrub(address, 0).catch(naming(id, 'could not be checked'))
  let report = first
  let progressedAt = performance.now()
  while (report !== undefined && report.state !== 'done') {
    if (performance.now() > progressedAt + timeoutMs)
      throw new ExitError(EXIT.error, `${id} is still ${report.state} its files: raise --timeout`)
    await sleep(PAUSE_MS)
    const { since, progress } = report
    report = await admin
      .scrub(address, since)
      .catch(naming(id, 'stopped answering while it checked its files, and may have died'))
    if (report?.progress !== progress) progressedAt = performance.now()
  }
  const { damaged = 0, repairs = 0, problems = [] } = report ?? {}
  return { id, checked: report !== undefined, damaged, repairs: Math.max(0, repairs - (first?.repairs ?? 0)), problems }
}

export async function membersAtOneIndex(admin: AdminClient, timeoutMs: number): Promise<Member[]> {
  const deadline = deadlineIn(timeoutMs)
  const retries = deadlineIn(Math.min(timeoutMs, RETRY_MS))
  let tries = 0
  const compare = async (): Promise<Member[] | undefined> => {
    tries++
    const { state } = await admin.getGroup()
    const primary = state.members[0]
    if (primary === undefined) throw new ExitError(EXIT.error, `group ${state.group} has no members yet`)
    const { index, state: begun } = await admin
      .hash(addressOf(state, primary), 0)
      .catch(naming(primary, 'could not be checked'))
    return begun === 'notPrimary' ? undefined : hashesAt(admin, state, index, deadline)
  }
  const members = await poll(compare, {
    until: (found) => found !== undefined || (tries >= TRIES && retries.hasPassed),
    everyMs: PAUSE_MS,
  })
  if (members !== undefined) return members
  throw new ExitError(
    EXIT.error,
    `could not compare the members at the same index in ${tries} attempts, because they are changing or restarting; see "${printedCommand('status')}"`,
  )
}

/** Returns undefined if a member has no hash at that index. */
async function hashesAt(
  admin: AdminClient,
  state: ConfigState,
  index: number,
  deadline: Deadline,
): Promise<Member[] | undefined> {
  const members: Member[] = []
  for (const id of state.members) {
    const answer = await poll(() => admin.hash(addressOf(state, id), index).catch(naming(id, 'could not be checked')), {
      until: (each) => each.state !== 'running',
      everyMs: PAUSE_MS,
      deadline,
    })
    if (answer.state === 'running')
      throw new ExitError(EXIT.error, `${id} is still computing its hash: raise --timeout`)
    if (answer.state !== 'done') return undefined
    members.push({ id, index, hash: answer.hash })
  }
  return members
}

function addressOf(state: ConfigState, id: string): string {
  return state.servers.find((server) => server.id === id)!.address
}
