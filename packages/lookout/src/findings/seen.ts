// Servers as anybody sees them who asks for their status.
import {
  isName,
  type FullIn,
  type MemoryRoom,
  type NodeId,
  type ProcessStatus,
  type StatusCondition,
} from '@coppice/protocol'
import type { Diagnosis } from './looked.js'

/** A server, as far as somebody has seen it. */
export interface Seen {
  readonly id: NodeId
  readonly kind: 'config' | 'replica'
  readonly role: string
  /** The last one it has entered; null: that is not known, or may be older than what is known of the group. */
  readonly epoch?: number | null
  /** What it says of itself. */
  readonly note?: string
  /** The same with codes; read them with `conditionsOf`. */
  readonly conditions?: readonly StatusCondition[] | undefined
  /** Room on its disk, if it has said. */
  readonly freeDiskBytes?: number | null
  readonly memory?: MemoryRoom | null
  readonly fullIn?: FullIn
  /** Why it does not answer, if somebody has looked closer. */
  readonly diagnosis?: Diagnosis | undefined
}

export function seenOf(
  { id, kind }: Pick<Seen, 'id' | 'kind'>,
  status: ProcessStatus | undefined,
  diagnosis?: Diagnosis,
): Seen {
  const {
    role = 'unreachable',
    epoch = null,
    note = '',
    freeDiskBytes = null,
    memory = null,
    fullIn = {},
  } = status ?? {}
  return { id, kind, role, epoch, note, conditions: status?.conditions, freeDiskBytes, memory, fullIn, diagnosis }
}

/** The command that started the servers, and has to start them again. */
export type StartedBy = 'dev' | 'run' | 'server'

/** Who answers and who does not, of some servers. */
export interface Count {
  readonly ids: readonly NodeId[]
  readonly up: readonly NodeId[]
  readonly gone: readonly NodeId[]
  /** Neither: they answer without their data. */
  readonly empty: readonly NodeId[]
}

export function countOf(ids: readonly NodeId[], seen: readonly Seen[], empty: readonly NodeId[] = []): Count {
  const answering = new Set(seen.filter(({ role }) => role !== 'unreachable').map(({ id }) => id))
  const up = ids.filter((id) => answering.has(id) && !empty.includes(id))
  return { ids, up, gone: ids.filter((id) => !answering.has(id)), empty }
}

/** "2 of 3 members answer (r1, r2)" */
export function countWords({ ids, up, empty }: Count, what: string): string {
  const who = up.length === 0 ? '' : ` (${up.join(', ')})`
  const verb = up.length === 1 ? 'answers' : 'answer'
  const how = empty.length === 0 ? '' : ` with ${up.length === 1 ? 'its' : 'their'} data`
  return `${up.length === 0 ? 'none' : up.length} of ${ids.length} ${what}s ${verb}${how}${who}`
}

/** "Missing: r2, r3", and why. */
export function missingWords({ ids, up, gone }: Count, seen: readonly Seen[]): string {
  return `Missing: ${ids.filter((id) => !up.includes(id)).join(', ')}${reasonsOf(gone, seen)}`
}

/** Why some do not answer, as far as it is known: ": its process …", or ": r1: its process …; r2: …". */
export function reasonsOf(gone: readonly NodeId[], seen: readonly Seen[]): string {
  const known = gone.map((id) => seen.find((each) => each.id === id)?.diagnosis?.words)
  const [first, ...others] = known
  if (first !== undefined && others.every((words) => words === first)) return `: ${first}`
  const each = gone.flatMap((id, i) => (known[i] === undefined ? [] : [`${id}: ${known[i]}`]))
  return each.length === 0 ? '' : ` (${each.join('; ')})`
}

/**
 * The missing ones by what helps: each that needs something of its own alone, and together those that
 * have to be started again.
 */
export function byRemedy(gone: readonly NodeId[], seen: readonly Seen[]): NodeId[][] {
  const isDead = (id: NodeId): boolean => seen.find((each) => each.id === id)?.diagnosis?.next === undefined
  const dead = gone.filter(isDead)
  return [...(dead.length === 0 ? [] : [dead]), ...gone.filter((id) => !isDead(id)).map((id) => [id])]
}

/** What brings `atLeast` of the missing ones back. */
export function remedyOf(
  gone: readonly NodeId[],
  atLeast: number,
  kind: 'configsvc' | 'replica',
  by: StartedBy,
  seen: readonly Seen[],
): string {
  const diagnosed = gone.map((id) => ({ id, ...seen.find((each) => each.id === id)?.diagnosis }))
  const cures = diagnosed.flatMap(({ next }) => next ?? [])
  const dead = diagnosed.filter(({ next }) => next === undefined)
  if (dead.length === 0) return [...new Set(cures)].join('. ')
  const which = dead.length === 1 ? 'it' : atLeast < dead.length ? `at least ${atLeast} of them` : 'them'
  const commands = dead.flatMap(({ startWith }) => startWith ?? [])
  const start =
    commands.length === dead.length
      ? [...new Set(commands)].join('; ')
      : startOf(
          dead.map(({ id }) => id),
          kind,
          by,
        )
  return [...new Set(cures), `Start ${which} again: ${start}`].join('. ')
}

function startOf(gone: readonly NodeId[], kind: 'configsvc' | 'replica', by: StartedBy): string {
  // One that has never answered is known by its address alone.
  const id = gone.length === 1 && isName(gone[0]!) ? gone[0]! : 'ID'
  // What dev killed by accident it starts again by itself.
  if (by === 'dev') return `coppice chaos resume ${id}`
  if (by === 'run') return `coppice run, on the machine of ${id}`
  return `coppice server ${kind} --id ${id} …, with the data directory it had`
}
