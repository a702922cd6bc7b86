// The order of a rolling restart. The config servers come first, with the config leader last among them, so that a
// problem with the restart shows before any member is affected. Then come the spares, the backups, and finally the
// primary.
import type { InspectedServer } from '@coppice/monitoring/diagnostics'
import type { NodeId } from '@coppice/protocol'
import type { Health } from './readiness.ts'

export type Part = 'config server' | 'config leader' | 'spare' | 'backup' | 'primary'

export interface Target {
  readonly id: NodeId
  /** The subcommand of `coppice server` that runs it. */
  readonly kind: 'configsvc' | 'replica'
  readonly address: string
  /** The server's current role, which a handover or an election can change. */
  readonly part: Part
}

const ORDER: readonly Part[] = ['config server', 'config leader', 'spare', 'backup', 'primary']

/** Returns all responding servers in restart order. */
export function targetsOf({ state, servers }: Pick<Health, 'state' | 'servers'>): Target[] {
  const targets = servers
    .filter(({ status }) => status !== undefined)
    .map((seen): Target => ({
      id: seen.id,
      kind: kindOf(seen.kind),
      address: seen.address,
      part: partOf(seen, state.members),
    }))
  const rank = ({ part }: Target): number => ORDER.indexOf(part)
  return targets.sort((x, y) => rank(x) - rank(y) || (x.id < y.id ? -1 : 1))
}

export function kindOf(kind: InspectedServer['kind']): Target['kind'] {
  return kind === 'config' ? 'configsvc' : kind
}

function partOf({ id, kind, status }: InspectedServer, members: readonly NodeId[]): Part {
  if (kind === 'config') return status?.role === 'leader' ? 'config leader' : 'config server'
  const at = members.indexOf(id)
  return at < 0 ? 'spare' : at === 0 ? 'primary' : 'backup'
}

/**
 * Chooses the next primary, preferring one of the `preferred` members, and then one that no longer needs a restart. Returns undefined if there is no
 * backup that other hosts can dial.
 */
export function successorOf(
  members: readonly NodeId[],
  remaining: ReadonlySet<NodeId>,
  undialable: readonly NodeId[] = [],
  preferred: readonly NodeId[] = [],
): NodeId | undefined {
  const able = members.slice(1).filter((id) => !undialable.includes(id))
  const backups = able.some((id) => preferred.includes(id)) ? able.filter((id) => preferred.includes(id)) : able
  return backups.find((id) => !remaining.has(id)) ?? backups[0]
}
