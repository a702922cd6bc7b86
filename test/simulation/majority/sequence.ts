// The notation for a sequence of events on hosts, such as `primary=2 crash1+ crash2 move1`. docs/internals/simulator.md explains it.

import type { ClusterSize } from '@coppice/protocol'
import { isClusterSize } from '@coppice/protocol/internal/helpers'

/** `stall` pauses a host for long enough to be evicted. */
export const WHILE_UP = ['stop', 'crash', 'stall'] as const
/** `move` is a start at a new address, and `rollback` a start from an older disk. */
export const WHILE_DOWN = ['start', 'move', 'rollback'] as const
/** A start at an address that another host has had. */
const REUSE = 'reuse'
/** These change the free space of a host's disk, and whether its firewall admits connections. */
const AT_ANY_TIME = ['fill', 'free', 'close', 'open'] as const
/** Whole procedures, which begin and end with all hosts running. */
export const PROCEDURES = ['restartAll', 'renumberAll', 'rebootAll', 'fillAll', 'freeAll'] as const

/** As the last word: the sequence is run once for each set of hosts that is then said to be allowed to fail. */
export const LOSE_ANY = 'loseAny'

interface Timed {
  readonly text: string
  /** The time until the next event. If undefined, the rules are checked and the cluster settles first. */
  readonly nextAfterMs: number | undefined
}

export interface HostEvent extends Timed {
  readonly kind: (typeof WHILE_UP | typeof WHILE_DOWN | typeof AT_ANY_TIME)[number] | typeof REUSE
  /** Counted from 1. */
  readonly host: number
}

export type ClusterEvent = Timed &
  ({ readonly kind: (typeof PROCEDURES)[number] } | { readonly kind: 'size'; readonly size: ClusterSize })

export type SequenceEvent = HostEvent | ClusterEvent

const DEFAULT_LAYOUT = {
  hosts: 3,
  /** The size of the cluster: the number of config servers, and of each group's members. The other hosts are spares. */
  members: 3,
  groups: 1,
  /** The host of the first group's primary. Host 1 has the config leader. */
  primary: 1,
  /** If not 0, replicas take a snapshot after this many bytes and keep no log, so that they catch up by snapshot. */
  snapshotBytes: 0,
  /** If not 0, this host crashes whenever it has just been granted a vote, before its next look at the cluster. */
  crashAtVote: 0,
}
export type Layout = Readonly<typeof DEFAULT_LAYOUT & { members: ClusterSize }>

/** Throws a RangeError for a word that is malformed or impossible at its position. */
export function parseSequence(sequence: string): { layout: Layout; events: SequenceEvent[]; losesAny: boolean } {
  const layout = { ...DEFAULT_LAYOUT }
  const events: SequenceEvent[] = []
  const down = new Set<number>()
  const words: string[] = sequence.match(/\S+/g) ?? []
  const losesAny = words.at(-1) === LOSE_ANY
  for (const text of losesAny ? words.slice(0, -1) : words) {
    const [, setting = '', value] = /^(\w+)=(\d+)$/.exec(text) ?? []
    if (Object.hasOwn(layout, setting) && events.length === 0) {
      layout[setting as keyof Layout] = Number(value)
      continue
    }
    const [, name, digit, delay] = /^([a-zA-Z]+)([1-9]?)(?:\+(\d*))?$/.exec(text) ?? []
    const timed = { text, nextAfterMs: delay === undefined ? undefined : Number(delay) }
    const number = Number(digit)
    const procedure = digit === '' ? PROCEDURES.find((each) => each === name) : undefined
    if ((procedure !== undefined || name === 'size') && down.size > 0)
      throw new RangeError(`"${text}" needs all hosts to run`)
    if (procedure !== undefined) events.push({ ...timed, kind: procedure })
    else if (!(number >= 1 && number <= layout.hosts))
      throw new RangeError(`"${text}" is not an event on ${layout.hosts} hosts`)
    else if (name === 'size' && isClusterSize(number)) events.push({ ...timed, kind: name, size: number })
    else {
      const ofState = down.has(number) ? ([...WHILE_DOWN, REUSE] as const) : WHILE_UP
      const possible = [...ofState, ...AT_ANY_TIME]
      const kind = possible.find((each) => each === name)
      if (kind === undefined) throw new RangeError(`"${text}": host ${number} can only ${possible.join(', ')} here`)
      if (kind === 'stop' || kind === 'crash') down.add(number)
      else if (!AT_ANY_TIME.some((each) => each === kind)) down.delete(number)
      events.push({ ...timed, kind, host: number })
    }
  }
  const { hosts, members, primary, groups } = layout
  if (!isClusterSize(members) || primary < 1 || primary > members || members > hosts || groups < 1)
    throw new RangeError(`"${sequence}" needs 1 <= primary <= members <= hosts, 1, 3, 5 or 7 members, and a group`)
  if (['size', 'rollback'].every((kind) => events.some((event) => event.kind === kind)))
    throw new RangeError(`"${sequence}" cannot both change the size and roll a disk back`)
  return { layout: { ...layout, members }, events, losesAny }
}
