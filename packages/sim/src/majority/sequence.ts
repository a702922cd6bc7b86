// The notation for a sequence of events on hosts, such as `primary=2 crash1+ crash2 move1`. The README explains it.

/** `stall` pauses a host for long enough to be evicted. */
export const WHILE_UP = ['stop', 'crash', 'stall'] as const
/** `move` is a start at a new address, and `rollback` a start from an older disk. */
export const WHILE_DOWN = ['start', 'move', 'rollback'] as const

export interface HostEvent {
  readonly text: string
  readonly kind: (typeof WHILE_UP | typeof WHILE_DOWN)[number]
  /** Counted from 1. */
  readonly host: number
  /** The time until the next event. If undefined, the rules are checked and the cluster settles first. */
  readonly nextAfterMs: number | undefined
}

const DEFAULT_LAYOUT = {
  hosts: 3,
  /** The number of config servers, and of each group's members. The other hosts are spares. */
  members: 3,
  groups: 1,
  /** The host of the first group's primary. Host 1 has the config leader. */
  primary: 1,
  /** If not 0, replicas take a snapshot after this many bytes and keep no log, so that they catch up by snapshot. */
  snapshotBytes: 0,
}
export type Layout = Readonly<typeof DEFAULT_LAYOUT>

/** Throws a RangeError for a word that is malformed or impossible at its position. */
export function parseSequence(sequence: string): { layout: Layout; events: HostEvent[] } {
  const layout = { ...DEFAULT_LAYOUT }
  const events: HostEvent[] = []
  const down = new Set<number>()
  for (const text of sequence.match(/\S+/g) ?? []) {
    const [, setting = '', value] = /^(\w+)=(\d+)$/.exec(text) ?? []
    if (Object.hasOwn(layout, setting) && events.length === 0) {
      layout[setting as keyof Layout] = Number(value)
      continue
    }
    const [, name, digit, delay] = /^([a-z]+)([1-9])(?:\+(\d*))?$/.exec(text) ?? []
    const host = Number(digit)
    if (!(host <= layout.hosts)) throw new RangeError(`"${text}" is not an event on one of ${layout.hosts} hosts`)
    const possible = down.has(host) ? WHILE_DOWN : WHILE_UP
    const kind = possible.find((each) => each === name)
    if (kind === undefined) throw new RangeError(`"${text}": host ${host} can only ${possible.join(', ')} here`)
    if (kind !== 'stall' && !down.delete(host)) down.add(host)
    events.push({ text, kind, host, nextAfterMs: delay === undefined ? undefined : Number(delay) })
  }
  const { hosts, members, primary, groups } = layout
  if (primary < 1 || primary > members || members > hosts || groups < 1)
    throw new RangeError(`"${sequence}" needs 1 <= primary <= members <= hosts, and at least one group`)
  return { layout, events }
}
