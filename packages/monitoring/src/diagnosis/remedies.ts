// Builds the advice that accompanies findings. A command is suggested only if it can succeed in the cluster's current
// state. Each command includes the options that select the inspected cluster and group.
import { DEFAULT_GROUP, isName, type NodeId, type StartedBy } from '@coppice/protocol'
import { commandOf, type CommandTarget } from '@coppice/protocol/internal/helpers'
import type { Finding } from './finding.ts'
import type { InspectedCluster } from './view/inspection.ts'
import type { ServerSummary } from './view/server-summary.ts'

export { commandOf }

/** The context that every finding needs to build its advice. */
export interface Context extends CommandTarget {
  readonly by: StartedBy
  /** False when the config service cannot change any membership. */
  readonly hasQuorum: boolean
  /** The size of the cluster, if it has one and that is known. */
  readonly size?: number | undefined
}

/** The advice of a finding. */
export type Remedy = Required<Pick<Finding, 'next' | 'commands'>>

/** The target of the commands in the findings about a cluster. A user who has selected another group may do so again. */
export function targetOf({ options = '', state }: Pick<InspectedCluster, 'options' | 'state'>): CommandTarget {
  return { options, namesGroup: state !== undefined && state.group !== DEFAULT_GROUP }
}

/** Advice that ends with commands to run, in this order. */
export function run(introduction: string, ...commands: readonly string[]): Remedy {
  return { next: `${introduction}: ${commands.map((command) => `"${command}"`).join(', then ')}`, commands }
}

/** Advice without a command that can be run as printed. */
export function manually(next: string): Remedy {
  return { next, commands: [] }
}

/**
 * Joins several remedies, which may be alternatives or consecutive steps, into one. Undefined arguments are skipped.
 */
export function together(...remedies: readonly (Remedy | undefined)[]): Remedy {
  const all = remedies.filter((remedy) => remedy !== undefined)
  return {
    next: [...new Set(all.map(({ next }) => next).filter((next) => next !== ''))].join('. '),
    commands: [...new Set(all.flatMap(({ commands }) => commands))],
  }
}

/**
 * Splits failed servers by remedy. The servers that only need a restart form one list, and each other server forms a
 * list of its own.
 */
export function byRemedy(gone: readonly NodeId[], seen: readonly ServerSummary[]): NodeId[][] {
  const needsRestart = (id: NodeId): boolean => seen.find((each) => each.id === id)?.diagnosis?.next === undefined
  const dead = gone.filter(needsRestart)
  return [...(dead.length === 0 ? [] : [dead]), ...gone.filter((id) => !needsRestart(id)).map((id) => [id])]
}

/** Returns the advice for bringing back at least `atLeast` of the failed servers. */
export function bringBack(
  gone: readonly NodeId[],
  atLeast: number,
  kind: 'configsvc' | 'replica',
  context: Context,
  seen: readonly ServerSummary[],
): Remedy {
  const diagnosed = gone.map((id) => ({ id, ...seen.find((each) => each.id === id)?.diagnosis }))
  const cures = diagnosed.flatMap(({ next, command }) =>
    next === undefined ? [] : [{ next, commands: command === undefined ? [] : [command] }],
  )
  const dead = diagnosed.filter(({ next }) => next === undefined)
  if (dead.length === 0) return together(...cures)
  const which = dead.length === 1 ? 'it' : atLeast < dead.length ? `at least ${atLeast} of them` : 'them'
  const start = `Start ${which} again`
  const known = dead.flatMap(({ startWith }) => startWith ?? [])
  if (known.length === dead.length) return together(...cures, run(start, ...new Set(known)))
  // Only its supervisor knows why a server of a dev cluster is silent. One that has never answered has no known id.
  if (context.by === 'dev' && dead.every(({ id }) => isName(id))) {
    const resumes = dead.map(({ id }) => commandOf(context, `chaos resume ${id}`))
    return together(
      ...cures,
      run(`A killed server is restarted automatically, unless it is kept down. To resume ${which}`, ...resumes),
    )
  }
  const ids = dead.map(({ id }) => id)
  const id = ids.length === 1 && isName(ids[0]!) ? ids[0]! : 'ID'
  const how =
    context.by === 'run'
      ? `coppice run --data DIR (or its service), on the host of ${ids.join(', ')}`
      : `coppice server ${kind} --id ${id} …, with its previous data directory`
  return together(...cures, manually(`${start}: ${how}`))
}

/**
 * The diagnoses which mean that a server's process still exists or is starting. Removing the host of such a server
 * would be wrong, or would be refused.
 */
const STILL_THERE = new Set(['paused', 'blocked', 'starting', 'refuses', 'isolated', 'group-stopped'])

export const diagnosisOf = (id: NodeId, seen: readonly ServerSummary[]): string =>
  seen.find((each) => each.id === id)?.diagnosis?.name ?? ''

/** The advice for removing the hosts of failed servers; undefined when that is impossible or makes no sense. */
export function removeHosts(
  gone: readonly NodeId[],
  context: Context,
  seen: readonly ServerSummary[],
): Remedy | undefined {
  const isLost = (id: NodeId): boolean => !STILL_THERE.has(diagnosisOf(id, seen))
  if (!context.hasQuorum || context.by === 'dev' || gone.length === 0 || !gone.every(isLost)) return undefined
  const command = commandOf(context, `host remove ${gone.join(' ')}`)
  return run(
    gone.length === 1 ? 'If it is lost for good, remove it' : 'If they are lost for good, remove them',
    command,
  )
}

/** The remedy for a lack of redundancy that the cluster's size causes. More hosts alone would remain spares. */
export function raiseSize(context: Context): Remedy | undefined {
  if (context.size !== 1) return undefined
  return run('Raise the size, which takes effect when three hosts have joined', commandOf(context, 'size 3'))
}
