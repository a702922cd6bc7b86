// Whom the config leader blames for slow writes, given the members' measurements (PROTOCOL 2.8).
import { NEW_GROUP_PARAMS, type Report } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { ended } from '../../../../packages/configsvc/src/core/group/ended.ts'
import { SlowServers } from '../../../../packages/configsvc/src/core/group/slow-servers.ts'
import { Detector } from '../../../../packages/configsvc/src/core/liveness/detector.ts'
import { OwnHealth } from '../../../../packages/configsvc/src/core/liveness/own-health.ts'
import { Network, PROMPT } from '../../support/network.ts'

type Timing = NonNullable<Report['timing']>
const IDS = ['r1', 'r2', 'r3']

/** Runs a group in which the round trips to and from r3 take `tripMs`, and returns its members ten seconds later. */
function membersAfter(
  tripMs: number,
  change: (id: string) => Partial<Timing>,
  zones: readonly string[] = [],
): string[] {
  const net = new Network({ configs: 1, replicas: 3 })
  for (const [i, zone] of zones.entries()) net.replicas.get(IDS[i]!)!.zone = zone
  net.untilActive(IDS)
  for (const id of IDS) {
    const others = IDS.filter((other) => other !== id)
    const roundTrips = others.map((other) => ({ id: other, ms: id === 'r3' || other === 'r3' ? tripMs : 1 }))
    const commits = { count: 100, worstMs: tripMs }
    net.replicas.get(id)!.timing = { ...PROMPT, roundTrips, commits, ...change(id) }
  }
  net.runFor(10_000)
  return net.main!.members
}

test('a member behind a slow link is removed without a spare, and stays out', () => {
  expect(membersAfter(100, () => ({}))).toEqual(['r1', 'r2'])
})

test('a delay below the limit is tolerated', () => {
  expect(membersAfter(40, () => ({}))).toEqual(IDS)
})

test('a member that is alone in its zone may be far away, but not arbitrarily far', () => {
  expect(membersAfter(100, () => ({}), ['east', 'east', 'west'])).toEqual(IDS)
  expect(membersAfter(400, () => ({}), ['east', 'east', 'west'])).toEqual(['r1', 'r2'])
})

test('the slowest member stays while the others wait for processors too', () => {
  expect(membersAfter(100, () => ({ lateMs: 60, stallMs: 60 }))).toEqual(IDS)
})

test('a member that is slow because it is busy stays', () => {
  expect(membersAfter(100, (id) => (id === 'r3' ? { load: ['cpu', 'link', 'disk'] } : {}))).toEqual(IDS)
})

test('load on the processor does not excuse a slow link', () => {
  expect(membersAfter(100, () => ({ load: ['cpu'], stallMs: 2 }))).toEqual(['r1', 'r2'])
})

test('a backup is not blamed by a primary whose waits for the other backup are often as long', () => {
  const roundTrips = [
    { id: 'r2', ms: 1, highMs: 200 },
    { id: 'r3', ms: 200, highMs: 200 },
  ]
  expect(membersAfter(200, (id) => ({ roundTrips: id === 'r1' ? roundTrips : [] }))).toEqual(IDS)
})

test('a handover that never began does not delay that of a later primary', () => {
  const chosen = { group: 'main', epoch: 1, members: IDS, wanted: 3, params: NEW_GROUP_PARAMS, servers: [] }
  const judge = { now: 0, chosen }
  let isSaturated = true
  const freshReport = (_now: number, id: string) => {
    const isFull = isSaturated && id === chosen.members[0]
    const roundTrips = IDS.filter((other) => other !== id).map((other) => ({ id: other, ms: isFull ? 200 : 1 }))
    const commits = { count: 100, worstMs: isFull ? 200 : 1 }
    return { diskMs: 1, timing: { stallMs: 0, syncMs: 1, load: isFull ? ['link'] : [], roundTrips, commits } }
  }
  const detector = { judge, freshReport, alive: () => true, machineMs: () => 0 }
  const slow = new SlowServers(detector as never, { send: () => undefined, event: () => undefined } as never)
  const saturatedAfter = (ms: number): string | undefined => {
    for (const end = judge.now + ms; judge.now < end; judge.now += 500) slow.compare()
    return slow.saturated
  }
  expect(saturatedAfter(40_000)).toBe('r1')
  isSaturated = false
  expect(saturatedAfter(40_000)).toBeUndefined()
  chosen.members = ['r2', 'r3', 'r1']
  isSaturated = true
  expect(saturatedAfter(40_000)).toBe('r2')
})

test('a primary is not blamed for waiting for two backups that report stuck disks', () => {
  const net = new Network({ configs: 1, replicas: 4 })
  net.untilActive(IDS)
  for (const id of ['r2', 'r3']) net.replicas.get(id)!.trouble = { kind: 'fsync', sinceMs: 900, waitingFor: [id] }
  net.runFor(300)
  net.replicas.get('r1')!.trouble = { kind: 'uncommitted', sinceMs: 1_100, waitingFor: ['r2', 'r3'] }
  for (const id of ['r2', 'r3']) net.replicas.get(id)!.trouble!.sinceMs = 1_100
  net.runUntil(() => net.main!.epoch > 1, 10_000)
  expect(net.main!.members).toEqual(['r1', 'r4'])
})

test('a member that was removed as slow stays out while some of its waits are still long', () => {
  const net = new Network({ configs: 1, replicas: 3 })
  net.untilActive(IDS)
  const waits = (id: string, ...roundTrips: NonNullable<Timing['roundTrips']>): void => {
    const commits = { count: 100, worstMs: 200 }
    net.replicas.get(id)!.timing = { ...PROMPT, commits, roundTrips }
  }
  waits('r1', { id: 'r2', ms: 1 }, { id: 'r3', ms: 200 })
  net.untilActive(['r1', 'r2'])
  waits('r3')
  waits('r1', { id: 'r2', ms: 1 }, { id: 'r3', ms: 1, highMs: 200 })
  net.runFor(10_000)
  expect(net.main!.members).toEqual(['r1', 'r2'])
  waits('r1', { id: 'r2', ms: 1 }, { id: 'r3', ms: 1, highMs: 2 })
  net.untilActive(IDS)
})

test('a group that is removed while it has a server on probation leaves no timer behind', () => {
  const net = new Network({ configs: 1, replicas: 3 })
  net.untilActive(IDS)
  const judge = {
    now: 0,
    chosen: { ...net.main!, members: ['r1', 'r2'] },
    health: new OwnHealth(),
    isUndialable: () => false,
  }
  const detector = new Detector(judge)
  const slow = new SlowServers(detector, { send: () => undefined } as never)
  detector.onContact(0, 'r3')
  slow.probation.add(0, 'r3', 'slow')
  slow.compare()
  expect(slow.wakeAt).toBeLessThan(Infinity)
  Object.assign(judge, { now: slow.wakeAt, chosen: ended(judge.chosen) })
  slow.compare()
  expect(slow.wakeAt).toBe(Infinity)
})

test('a dead member that cannot be replaced is not reported as slow', () => {
  const net = new Network({ configs: 1, replicas: 3, params: { minReplicas: 3 } })
  net.untilActive(IDS)
  const roundTrips = [
    { id: 'r2', ms: 1 },
    { id: 'r3', ms: 3_000 },
  ]
  const commits = { count: 100, worstMs: 3_000 }
  net.crash('r3')
  net.replicas.get('r1')!.timing = { ...PROMPT, commits, roundTrips }
  net.runFor(5_000)
  const { down, slow } = net.leader!.core!.stats.liveness!.groups['main']!
  expect({ down, slow }).toEqual({ down: ['r3'], slow: undefined })
})
