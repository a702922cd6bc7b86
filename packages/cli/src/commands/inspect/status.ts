// coppice status: every process of the cluster with what it says about itself.
import type { AdminClient } from '@coppice/clerk'
import { availabilityOf, problemsOf, wordsOfFinding } from '@coppice/lookout/words'
import {
  conditionsOf,
  type Affinity,
  type FullIn,
  type GroupFigures,
  type MemoryRoom,
  type ProcessStatus,
} from '@coppice/protocol'
import type { Trust } from '@coppice/runtime'
import { askServer, CliError, EXIT, exitCodeOf, messageOf } from '@coppice/server/internal/base'
import { doorFindings, type DoorAnswer } from '@coppice/server/internal/security'
import { Option, type Command } from 'commander'
import { httpWayTo } from '../../base/ask-http.js'
import { clusterOptionsOf } from '../../base/command-line.js'
import { settledLiveness } from '../../doctor/liveness.js'
import { settingsFor, wayTo, withAdmin } from '../../base/context.js'
import { endWithReader, note, paint, print, printJson, table } from '../../base/output.js'
import type { Settings } from '../../base/settings.js'
import { withoutAliases, knownServers, startedBy, UNKNOWN, type KnownServer } from '../../doctor/known-servers.js'
import { certificateFindings } from '../../security/certificate-problems.js'
import { doorAt } from '../../security/ask-door.js'
import { trustOf } from '../../security/trust.js'
import { allGroups } from '../../groups/ask-groups.js'
import { groupsTable } from '../../groups/groups-table.js'
import type { Reach } from '../../base/http-route.js'

const DEFAULT_TIMEOUT_MS = 5_000
const WATCH_MS = 1_000
const NO_GROUPS: ReadonlyMap<string, GroupFigures> = new Map()

/** One line of the answer; a process that does not answer has only what others know of it. */
type Line = Pick<ProcessStatus, 'id' | 'group' | 'address' | 'note' | 'conditions'> & {
  readonly kind: KnownServer['kind']
  readonly role: ProcessStatus['role'] | 'unreachable'
  /** Where a replica stands, as the register has it; null: it has not said. */
  readonly zone: string | null
  readonly pid: number | null
  readonly uptimeMs: number | null
  readonly epoch: number | null
  readonly nextIndex: number | null
  readonly commitIndex: number | null
  readonly durableIndex: number | null
  readonly lease: ProcessStatus['lease'] | null
  /** Room on its disk; null: it has not said. */
  readonly freeDiskBytes: number | null
  /** What it may use, and what of that is free; null: it has not said. */
  readonly memory: MemoryRoom | null
  /** When they will be full, if they go on to fill up. */
  readonly fullIn: FullIn
  /** The version of the machine that its group goes by; null: it has not said. */
  readonly machine: string | null
  /** Whom it admits; null: it does not answer. */
  readonly door: DoorAnswer['door'] | null
  /** Its clients that a closed cluster would refuse. */
  readonly lacking: number
}
interface Status {
  readonly clusterId: string | null
  readonly group: string
  readonly epoch: number | null
  /** The machine that the group hosts, and its version. */
  readonly machine: string | null
  readonly leader: string | null
  readonly primary: string | null
  readonly members: readonly string[]
  /** Whether the primary follows the zone that most writes come from. */
  readonly affinity: Affinity['mode'] | null
  /** Ids of those that do not answer. */
  readonly unreachable: readonly string[]
  /** What is wrong and what to do, in plain words; empty when all is well. */
  readonly problems: readonly string[]
  readonly processes: readonly Line[]
  /** All groups of the cluster; empty when no config server tells of them. */
  readonly groups: readonly ({ readonly group: string } & GroupFigures)[]
}

export function addStatus(program: Command): void {
  program
    .command('status')
    .description('every process with its role, pid, zone, epoch, indexes and lease')
    .option('-w, --watch', 'refresh every second, until Ctrl-C')
    .addOption(new Option('--check', 'exit with a non-zero code when the cluster cannot serve').conflicts('watch'))
    .addHelpText(
      'after',
      '\nThe exit code is 0 whenever a config server returns the group, even if some servers are down. With --check, it is 5 when the\n' +
        'config service has no quorum, and 4 when any group cannot accept writes from this host.\n' +
        '\nExamples:\n  coppice status\n  coppice status -o json | jq .processes\n  coppice status --check\n  coppice status -w',
    )
    .action(async (_flags, command: Command) => {
      const settings = settingsFor(command)
      if (command.opts<{ watch?: boolean }>().watch === true) endWithReader()
      for (;;) {
        const { status, failure } = await statusOf(settings, clusterOptionsOf(command))
        if (
          command.opts<{ watch?: boolean }>().watch === true &&
          process.stdout.isTTY === true &&
          settings.output === 'table'
        )
          process.stdout.write('\u001b[H\u001b[2J')
        show(settings, status)
        if (failure !== undefined) note(`${paint('red', 'error:', process.stderr)} ${messageOf(failure)}`)
        if (command.opts<{ watch?: boolean }>().watch !== true) {
          process.exitCode = failure === undefined ? EXIT.ok : exitCodeOf(failure)
          if (failure === undefined && command.opts<{ check?: boolean }>().check === true) await check(settings)
          return
        }
        await new Promise((resolve) => setTimeout(resolve, WATCH_MS))
      }
    })
}

/** Throws when the cluster cannot serve. */
async function check(settings: Settings): Promise<void> {
  const { lookAround } = await import('../../doctor/look.js')
  const { hasQuorum, stopped } = availabilityOf(await lookAround(settings))
  if (!hasQuorum) throw new CliError(EXIT.noQuorum, 'the config service has no quorum')
  if (stopped.length > 0)
    throw new CliError(EXIT.conditionNotMet, `these groups cannot accept writes: ${stopped.join(', ')}`)
}

/**
 * Asks everybody. Without a quorum `failure` says so, and the lines are of those that answer
 * nevertheless.
 */
async function statusOf(settings: Settings, options: string): Promise<{ status: Status; failure: unknown }> {
  return withAdmin(settings, DEFAULT_TIMEOUT_MS, async (admin) => {
    const own = await ownOf(settings)
    let failure: unknown
    const view = await admin.getGroup().catch((error: unknown) => {
      // The servers are there, and have said all that they will say.
      if (exitCodeOf(error) === EXIT.auth) throw error
      failure = error
      return undefined
    })
    const [groups, ...asked] = await Promise.all([
      view === undefined ? NO_GROUPS : allGroups(settings, view).catch(() => NO_GROUPS),
      ...knownServers(settings, view?.state).map((known) => ask(admin, settings.group, known, own)),
    ])
    // An address in --config that the register does not know is of a config server that was
    // removed, or waits to be added, or it is nobody's.
    const lines = withoutAliases(asked, view?.state, (line) => line).filter(
      ({ id, role }) => view === undefined || id !== UNKNOWN || role !== 'unreachable',
    )
    const trust = trustOf(settings)
    const certificates = trust === undefined ? [] : await certificateFindings(lines, trust)
    const liveness =
      view === undefined ? undefined : await settledLiveness(lines, await httpWayTo(settings), settings.group)
    const status = {
      clusterId: view?.state.clusterId ?? null,
      group: settings.group,
      epoch: view?.state.epoch ?? null,
      machine: machineOf(lines, view?.state.members[0]),
      leader: lines.find(({ role }) => role === 'leader')?.id ?? null,
      primary: view?.state.members[0] ?? null,
      members: view?.state.members ?? [],
      affinity: view?.state.params.affinity.mode ?? null,
      unreachable: lines.filter(({ role }) => role === 'unreachable').map(({ id }) => id),
      problems:
        view === undefined
          ? problemsOf(undefined, lines.map(named), startedBy(settings), { options })
          : [
              ...problemsOf(view.state, lines, startedBy(settings), { liveness, options }),
              ...[...doorFindings(lines), ...certificates].map(wordsOfFinding),
            ],
      processes: lines,
      groups: [...groups].map(([group, figures]) => ({ group, ...figures })),
    }
    return { status, failure }
  })
}

/** For sentences: a server whose id is not known is called by its address. */
function named(line: Line): Line {
  return line.id === UNKNOWN ? { ...line, id: line.address } : line
}

/** How this command comes to the servers. */
interface Own {
  /** Whom it believes; undefined: it comes without TLS. */
  readonly trust: Trust | undefined
  readonly reach: Reach
  /** 1 when a closed cluster would refuse it: each server counts it. */
  readonly lacking: 0 | 1
}

async function ownOf(settings: Settings): Promise<Own> {
  const { options, dial } = await wayTo(settings)
  const { ca, token } = options
  const isComplete = dial !== undefined || (ca !== undefined && token !== undefined)
  return { trust: ca === undefined ? undefined : { ca }, reach: settings, lacking: isComplete ? 0 : 1 }
}

async function ask(admin: AdminClient, group: string, known: KnownServer, own: Own): Promise<Line> {
  const { id, address, kind, zone } = known
  const [answer, door] = await Promise.all([askServer(admin, kind, address), doorAt(address, own.trust, own.reach)])
  if ('silence' in answer) {
    const unknown = {
      pid: null,
      uptimeMs: null,
      epoch: null,
      nextIndex: null,
      commitIndex: null,
      durableIndex: null,
      lease: null,
      freeDiskBytes: null,
      memory: null,
      fullIn: {},
      machine: null,
      door,
      lacking: 0,
    }
    return { id, kind, group, role: 'unreachable', address, zone, ...unknown, note: answer.silence }
  }
  const { role, pid, uptimeMs, epoch, nextIndex, commitIndex, durableIndex, lease, note: remark } = answer
  return {
    id: answer.id,
    kind,
    group: answer.group,
    role,
    pid,
    uptimeMs,
    address,
    zone,
    epoch,
    nextIndex,
    commitIndex,
    durableIndex,
    lease,
    freeDiskBytes: answer.freeDiskBytes ?? null,
    memory: answer.memory ?? null,
    fullIn: answer.fullIn ?? {},
    machine: answer.machine ?? null,
    door,
    lacking: Math.max((answer.lacking ?? 0) - own.lacking, 0),
    note: remark,
    conditions: [...conditionsOf(answer)],
  }
}

/** By the primary's words, or by another's while that does not answer. */
function machineOf(lines: readonly Line[], primary: string | undefined): string | null {
  const told = lines.filter(({ machine }) => machine !== null)
  return (told.find(({ id }) => id === primary) ?? told[0])?.machine ?? null
}

function show(settings: Settings, status: Status): void {
  if (settings.output === 'json') {
    printJson(status)
    return
  }
  // A column that says nothing is not shown.
  const zoned = status.processes.some(({ zone }) => zone !== null)
  const rows = status.processes.map(
    ({ id, role, pid, address, zone, epoch, nextIndex, commitIndex, lease, note: remark }) => [
      id,
      role,
      pid ?? '-',
      address,
      ...(zoned ? [zone ?? '-'] : []),
      epoch ?? '-',
      nextIndex ?? '-',
      commitIndex ?? '-',
      lease === null || lease === 'none' ? '-' : `${Math.round(lease)} ms`,
      remark,
    ],
  )
  const follows = status.affinity === 'auto' ? ', the primary follows its writers' : ''
  const hosts = status.machine === null ? '' : `, machine ${status.machine}`
  const group = `group ${status.group}, epoch ${status.epoch ?? 'unknown'}${hosts}${follows}`
  print(`cluster ${status.clusterId ?? 'unknown'}, ${group}`)
  print(
    table(
      ['id', 'role', 'pid', 'address', ...(zoned ? ['zone'] : []), 'epoch', 'next', 'commit', 'lease', 'note'],
      rows,
    ),
  )
  const { unreachable, processes, problems, groups } = status
  if (groups.length > 1) print(`\n${groupsTable(new Map(groups.map((each) => [each.group, each])))}`)
  for (const problem of problems) print(paint('yellow', problem))
  if (unreachable.length === 0) return
  const head = `${unreachable.length} of ${processes.length} processes ${unreachable.length === 1 ? 'does' : 'do'} not answer`
  print(
    paint(
      'yellow',
      `${head}: ${unreachable.map((id) => (status.members.includes(id) ? `${id} (member)` : id)).join(', ')}`,
    ),
  )
}
