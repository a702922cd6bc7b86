// Generates sequences of events: all short ones on three hosts, and longer ones at random.
import { Prng } from '@coppice/sim/internal/kit'
import { LOSE_ANY, PROCEDURES, WHILE_DOWN, WHILE_UP } from './sequence.ts'

/**
 * Every sequence of `depth` events on three hosts. The rules are checked after each event, which covers the shorter
 * sequences. If the config leader and the primary share host 1, hosts 2 and 3 have the same roles, and only sequences
 * that touch host 2 first are kept. If they do not, no two hosts are alike.
 */
export function allSequences(depth: number): string[] {
  return [...continuations('primary=1', depth, [], [1, 2]), ...continuations('primary=2', depth, [], [1, 2, 3])]
}

function* continuations(prefix: string, depth: number, down: number[], hosts: number[]): Generator<string> {
  if (depth === 0) return yield prefix
  const justCrashed = Number(/crash(\d)$/.exec(prefix)?.[1] ?? Infinity)
  for (const host of hosts) {
    const isDown = down.includes(host)
    const nextDown = isDown ? down.filter((each) => each !== host) : [...down, host]
    const events = (isDown ? WHILE_DOWN : ['stop', 'crash']).map((kind) => ` ${kind}${host}`)
    // Crashes also happen at the same moment. Their order then makes no difference.
    if (!isDown && justCrashed < host) events.push(`+ crash${host}`)
    for (const event of events)
      yield* continuations(prefix + event, depth - 1, nextDown, host === 2 ? [1, 2, 3] : hosts)
  }
}

/**
 * A longer sequence, which may have five hosts, spares, several groups, evictions, full disks, closed ports,
 * procedures and overlapping events.
 */
export function randomSequence(seed: number): string {
  const random = new Prng(seed)
  const hosts = random.pick([3, 3, 4, 5, 5])
  const members = hosts === 5 ? random.pick([3, 5]) : 3
  const groups = random.pick([1, 1, 2, 3])
  const layout = { hosts, members, groups, primary: 1 + random.int(3), snapshotBytes: random.pick([0, 200]) }
  const words = Object.entries(layout).map(([name, value]) => `${name}=${value}`)
  // Rule 1 demands little after many moves and rollbacks, so most sequences leave out one of them.
  const starts = ['start', ...[...WHILE_DOWN, 'reuse'].filter((kind) => kind === 'start' || random.chance(0.5))]
  const fillsDisks = !starts.includes('rollback') && random.chance(0.4)
  const closesPorts = !starts.includes('rollback') && !fillsDisks && random.chance(0.5)
  const firewalled = 1 + random.int(hosts)
  const sizes = starts.includes('rollback') || fillsDisks || closesPorts ? [] : [3, 5].filter((size) => size <= hosts)
  const procedures = [
    ...PROCEDURES.filter((name) => fillsDisks || !/^(fill|free)/.test(name)),
    ...sizes.map((size) => `size${size}`),
  ]
  const overlap = random.pick([0, 0.3, 0.7])
  const down = new Set<number>()
  for (let left = 6 + random.int(10); left > 0; left--) {
    const host = 1 + random.int(hosts)
    if (down.size === 0 && !words.at(-1)!.includes('+') && random.chance(0.3)) words.push(random.pick(procedures))
    if (fillsDisks && random.chance(0.3)) words.push(`${random.pick(['fill', 'free'])}${1 + random.int(hosts)}`)
    if (closesPorts && random.chance(0.3)) words.push(`${random.pick(['close', 'close', 'open'])}${firewalled}`)
    const kind = random.pick<string>(down.has(host) ? starts : WHILE_UP)
    if (kind !== 'stall' && !down.delete(host)) down.add(host)
    // The longest delays let the groups quiesce.
    const delay = left > 1 && random.chance(overlap) ? `+${random.int(random.pick([1, 20, 600, 2_000, 15_000]))}` : ''
    words.push(`${kind}${host}${delay}`)
  }
  return words.join(' ')
}

/**
 * A sequence that can split the history, which `randomSequence` seldom does: a minority goes down before the other voters,
 * and returns with an older disk of one of them. Random events follow.
 */
export function randomSplit(seed: number): string {
  const random = new Prng(seed)
  const hosts = random.pick([3, 3, 3, 4, 4, 5, 5])
  const members = hosts === 5 ? random.pick([3, 5]) : 3
  const groups = random.pick([1, 2, 3])
  const layout = { hosts, members, groups, primary: 1 + random.int(3), snapshotBytes: random.pick([0, 200]) }
  const words = Object.entries(layout).map(([name, value]) => `${name}=${value}`)
  const down = new Set<number>()
  const toggle = (host: number, start = 'start'): void => {
    words.push(`${down.has(host) ? start : random.pick(['crash', 'stop'])}${host}`)
    if (!down.delete(host)) down.add(host)
  }
  const overlap = (chance: number, ms: number): void => {
    if (random.chance(chance)) words.push(`${words.pop()}+${random.int(ms)}`)
  }
  const voters = random.shuffle(Array.from({ length: members }, (_, i) => i + 1))
  const [minority, majority] = [voters.slice(0, members >> 1), voters.slice(members >> 1)]
  for (const part of [minority, majority]) {
    // A restart adds epochs that the older disk may lack.
    if (random.chance(0.3)) for (const host of [part[0]!, part[0]!]) toggle(host)
    if (part === majority && hosts > members && random.chance(0.5)) toggle(hosts)
    for (const host of part) toggle(host)
  }
  toggle(random.pick(majority), 'rollback')
  for (const host of minority) toggle(host)
  overlap(0.5, 5_000)
  for (let left = random.int(5); left > 0; left--) {
    toggle(1 + random.int(hosts), random.chance(0.2) ? 'rollback' : 'start')
    overlap(0.3, random.pick([1, 600, 3_000]))
  }
  return words.join(' ')
}

/** The beginning of a random sequence, after which every set of hosts that may fail is lost. */
export function randomLosses(seed: number): string {
  const words = randomSequence(seed).split(' ')
  const settings = words.filter((word) => word.includes('=')).length
  return [...words.slice(0, settings + 1 + (seed % 6)), LOSE_ANY].join(' ')
}
