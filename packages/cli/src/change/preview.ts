// Previews a membership change: the replicas that join and the bytes that they must copy, the replicas that leave, and
// the number of failures that the group then survives.
import type { AdminClient } from '@coppice/clerk'
import { minReplicasOf } from '@coppice/monitoring/diagnostics'
import type { ConfigState, NodeId, ProcessStatus } from '@coppice/protocol'
import { printedCommand, askNamedServer, type Answer } from '@coppice/server/internal/base'
import { bytesText } from '../base/output.ts'
import { layoutOptionsOf, toleratedFailures } from './member-list.ts'

export interface Joining {
  readonly id: NodeId
  readonly answers: boolean
  /** The expected kind of transfer: none, log entries, or a copy of the state. */
  readonly how: 'none' | 'delta' | 'full'
  readonly bytes: number
}

export interface Preview {
  readonly epoch: number
  readonly before: readonly NodeId[]
  readonly after: readonly NodeId[]
  readonly joining: readonly Joining[]
  readonly leaving: readonly NodeId[]
  /** The named standbys after the change, if there are any. */
  readonly standbys?: readonly NodeId[]
  /**
   * `minReplicas` is the smallest size to which a failover may shrink the group after this change. `toleratedFailures`
   * is the number of failures that the group then survives.
   */
  readonly minReplicas: number
  readonly toleratedFailures: number
  /** The reason why the config service would reject the change, or null. */
  readonly problem: string | null
  /** The command that reverts the change, or null if the group had no members. */
  readonly undo: string | null
}

export async function askReplicas(
  admin: AdminClient,
  state: ConfigState,
  ids: readonly NodeId[],
): Promise<ReadonlyMap<NodeId, Answer>> {
  const asked = ids.map(async (id): Promise<[NodeId, Answer]> => {
    const { address } = state.servers.find((server) => server.id === id)!
    return [id, await askNamedServer(admin, 'replica', { id, address })]
  })
  return new Map(await Promise.all(asked))
}

export function previewOf(
  state: ConfigState,
  after: readonly NodeId[],
  answers: ReadonlyMap<NodeId, Answer>,
  standbys: readonly NodeId[] = [],
): Preview {
  const before = state.members
  const statusOf = (id: NodeId): ProcessStatus | undefined => {
    const answer = answers.get(id)
    return answer === undefined || 'silence' in answer ? undefined : answer
  }
  // New members copy the state from a backup replica if possible, because a backup is less busy than the primary.
  const source = before.map(statusOf).findLast((status) => status !== undefined)
  const joining = after
    .filter((id) => !before.includes(id))
    .map((id): Joining => ({ id, answers: statusOf(id) !== undefined, ...shippedTo(statusOf(id), source) }))
  const silent = after.filter((id) => statusOf(id) === undefined)
  const problem = silent.length === 0 ? null : silenceText(silent, answers)
  return {
    epoch: state.epoch,
    before,
    after,
    joining,
    leaving: before.filter((id) => !after.includes(id)),
    ...(standbys.length > 0 && { standbys }),
    minReplicas: minReplicasOf(state, after.length),
    toleratedFailures: toleratedFailures(
      state,
      after.length,
      standbys.filter((id) => state.nonVoting?.includes(id) !== true).length,
    ),
    problem,
    undo: before.length === 0 ? null : undoOf(state),
  }
}

function undoOf({ members, standbys = [], group }: ConfigState): string {
  return printedCommand(`reconfigure ${layoutOptionsOf(members, standbys)}`, group)
}

export function previewText(p: Preview): string {
  const same = p.before.join() === p.after.join()
  const lines = [
    `members  ${p.before.join(', ') || '-'}  →  ${p.after.join(', ')}${same ? ' (no change)' : ''}`,
    `primary  ${p.before[0] ?? '-'}${p.before[0] === p.after[0] ? ' stays' : `  →  ${p.after[0]}`}`,
    ...p.joining.map((each) => `joins    ${each.id}: ${joinText(each)}`),
    ...p.leaving
      .filter((id) => p.standbys?.includes(id) !== true)
      .map((id) => `leaves   ${id}: stays registered, as a spare`),
    ...(p.standbys ?? []).map((id) => `standby  ${id}: follows the log, and no write waits for it`),
    `then     ${tolerates(p)}`,
    ...(p.problem === null ? [] : [`refused  ${p.problem}`]),
    ...(p.undo === null || same ? [] : [`undo     ${p.undo}`]),
  ]
  return lines.join('\n')
}

function joinText({ answers, how, bytes }: Joining): string {
  if (!answers) return 'does not answer'
  if (how === 'none') return 'is already up to date'
  const what = how === 'delta' ? 'log entries' : 'the full state'
  return `copies about ${bytesText(bytes)} (${what}) before writes pause`
}

function tolerates({ after, minReplicas, toleratedFailures: n }: Preview): string {
  const failures = n === 0 ? 'no failure' : n === 1 ? 'one failure' : `${n} failures`
  const rest = `minReplicas is ${minReplicas}`
  return `${after.length} ${after.length === 1 ? 'member' : 'members'}, which ${after.length === 1 ? 'tolerates' : 'tolerate'} ${failures} (${rest})`
}

function silenceText(silent: readonly NodeId[], answers: ReadonlyMap<NodeId, Answer>): string {
  const why = silent.map((id) => {
    const answer = answers.get(id)
    return `${id} does not answer${answer !== undefined && 'silence' in answer ? ` (${answer.silence})` : ''}`
  })
  return `${why.join('; ')}: start ${silent.length === 1 ? 'it' : 'them'} first`
}

/** Estimates the transfer from the lengths of the logs. The real transfer may be larger if the logs have diverged. */
function shippedTo(
  target: ProcessStatus | undefined,
  source: ProcessStatus | undefined,
): Pick<Joining, 'how' | 'bytes'> {
  if (source === undefined) return { how: 'none', bytes: 0 }
  const from = target?.nextIndex ?? 0
  const missing = source.nextIndex - from
  if (missing <= 0) return { how: 'none', bytes: 0 }
  if (from < source.base) return { how: 'full', bytes: source.fullBytes }
  return { how: 'delta', bytes: Math.round((source.logBytes * missing) / (source.nextIndex - source.base)) }
}
