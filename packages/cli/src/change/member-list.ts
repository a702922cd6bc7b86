// Computes the members after an operator's change, primary first, or the reason why the change is impossible.
import { minReplicasOf } from '@coppice/monitoring/diagnostics'
import type { ConfigState, NodeId } from '@coppice/protocol'
import { printedCommand, ExitError, EXIT } from '@coppice/server/internal/base'

export type Change =
  | { readonly kind: 'to'; readonly ids: readonly NodeId[]; readonly standbys?: readonly NodeId[] }
  | { readonly kind: 'add'; readonly ids: readonly NodeId[] }
  | { readonly kind: 'remove'; readonly ids: readonly NodeId[] }
  | { readonly kind: 'replace'; readonly old: NodeId; readonly by: NodeId }

type Known = Partial<Pick<ConfigState, 'group'>> & Pick<ConfigState, 'members' | 'servers' | 'params'>

/**
 * Returns the members after the change. The primary stays first; if it is removed, the next member becomes the primary.
 * Throws an ExitError with advice if the change is impossible.
 */
export function membersAfter(state: Known, change: Change): NodeId[] {
  const { members } = state
  if (change.kind === 'to')
    return checkedList(state, [...change.ids, ...(change.standbys ?? [])]).slice(0, change.ids.length)
  if (members.length === 0) throw new ExitError(EXIT.conditionNotMet, 'the group has no members yet')
  if (change.kind === 'add') {
    for (const id of checkedList(state, change.ids)) refuseMember(state, id)
    return [...members, ...change.ids]
  }
  if (change.kind === 'remove') {
    for (const id of checkedList(state, change.ids)) requireMember(state, id)
    const left = members.filter((id) => !change.ids.includes(id))
    refuseTooFew(state, left)
    return left
  }
  checkedList(state, [change.old, change.by])
  requireMember(state, change.old)
  refuseMember(state, change.by)
  // A spare never becomes the primary directly: the next member takes over, and the spare is added last.
  if (change.old === members[0]) return [...members.slice(1), change.by]
  return members.map((id) => (id === change.old ? change.by : id))
}

/** The named standbys after the change. `reconfigure` names them all, and the other commands keep them. */
export function standbysAfter(
  { standbys = [] }: ConfigState,
  change: Change,
  members: readonly NodeId[],
): readonly NodeId[] {
  return change.kind === 'to' ? (change.standbys ?? []) : standbys.filter((id) => !members.includes(id))
}

/** The options of `reconfigure` that name these members, and those of the standbys that have not stepped in. */
export function layoutOptionsOf(members: readonly NodeId[], standbys: readonly NodeId[]): string {
  const outside = standbys.filter((id) => !members.includes(id))
  return `--to ${members.join()}${outside.length === 0 ? '' : ` --standby ${outside.join()}`}`
}

/** The number of failures that a group of `wanted` members survives. One member must remain for the standbys to step in. */
export function toleratedFailures(state: Known, wanted: number, standbys = 0): number {
  return Math.max(0, Math.min(wanted - 1, wanted + standbys - minReplicasOf(state, wanted)))
}

function checkedList({ servers }: Known, ids: readonly NodeId[]): NodeId[] {
  if (ids.includes('')) throw new ExitError(EXIT.usage, 'the list contains an empty id')
  const twice = ids.find((id, i) => ids.indexOf(id) !== i)
  if (twice !== undefined) throw new ExitError(EXIT.usage, `${twice} is named twice`)
  const known = servers.map(({ id }) => id)
  const unknown = ids.find((id) => !known.includes(id))
  if (unknown === undefined) return [...ids]
  const names = known.length === 0 ? 'no replica has registered yet' : `known: ${[...known].sort().join(', ')}`
  throw new ExitError(EXIT.notFound, `no replica named ${unknown} has registered; ${names}`)
}

function refuseMember({ members, servers }: Known, id: NodeId): void {
  if (!members.includes(id)) return
  const spares = servers.map((s) => s.id).filter((other) => !members.includes(other))
  const others =
    spares.length === 0 ? 'there is no spare; start one more replica' : `spares: ${spares.sort().join(', ')}`
  throw new ExitError(EXIT.conditionNotMet, `${id} is already a member; ${others}`)
}

function requireMember({ members }: Known, id: NodeId): void {
  if (members.includes(id)) return
  throw new ExitError(EXIT.conditionNotMet, `${id} is not a member; members: ${members.join(', ')}`)
}

function refuseTooFew(state: Known, left: readonly NodeId[]): void {
  if (left.length === 0) throw new ExitError(EXIT.conditionNotMet, 'a group must keep at least one member')
  const { minReplicas } = state.params
  if (minReplicas === null || left.length >= minReplicas) return
  throw new ExitError(
    EXIT.conditionNotMet,
    `${left.length} ${left.length === 1 ? 'member' : 'members'} would be left, but minReplicas is ${minReplicas}. ` +
      `To make the change anyway: ${printedCommand(`reconfigure --to ${left.join(',')}`, state.group)}`,
  )
}
