// The number of hosts that may fail, for layouts whose answer is known, and against an enumeration of all failures.
import type { GroupLiveness, Liveness } from '@coppice/protocol'
import { failureTolerance } from '@coppice/protocol/internal/helpers'
import { expect, test } from 'vitest'
import fc from '../../kit/seeded-fast-check.ts'

interface Layout extends Partial<Pick<GroupLiveness, 'wanted' | 'minReplicas' | 'full'>> {
  readonly voters: number
  readonly members: number
  readonly spares?: number
  readonly down?: readonly string[]
  readonly undialable?: readonly string[]
  readonly failedDials?: Liveness['failedDials']
  /** The host and the zone of the servers cN and rN. By default each pair has a host of its own, and no zone. */
  readonly hosts?: string
  readonly zones?: string
}

const named = (letter: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${letter}${i + 1}`)

/** The failed dials of two hosts that do not reach each other. */
const apart = (a: number, b: number) => ({ [`r${a}`]: [`r${b}`], [`r${b}`]: [`r${a}`] })

function livenessOf(layout: Layout): Liveness {
  const { spares = 0, down = [], full = [], undialable = [], hosts = 'abcdefghij', zones } = layout
  const { wanted = layout.members, minReplicas = Math.floor(wanted / 2) + 1 } = layout
  const [voters, replicas] = [named('c', layout.voters), named('r', layout.members + spares)]
  const split = (ids: string[]) => ({
    up: ids.filter((id) => !down.includes(id)),
    down: ids.filter((id) => down.includes(id)),
  })
  const members = replicas.slice(0, layout.members)
  const eligible = split(replicas).up.filter((id) => !members.includes(id) && !full.includes(id))
  const placeOf = (id: string, i = Number(id.slice(1)) - 1) => ({
    address: `${hosts[i]}:${7_000 + i}`,
    zone: id.startsWith('r') ? zones?.[i] : undefined,
  })
  return {
    leader: 'c1',
    configServers: { ...split(voters), count: voters.length },
    places: Object.fromEntries([...voters, ...replicas].map((id) => [id, placeOf(id)])),
    undialable,
    failedDials: layout.failedDials ?? {},
    groups: { main: { ...split(replicas), members, wanted, minReplicas, eligible, full } },
  }
}

test.for<[string, Layout, object]>([
  ['one host', { voters: 1, members: 1 }, { hosts: 0, promised: 0 }],
  ['three hosts', { voters: 3, members: 3 }, { hosts: 1, promised: 1, zones: null }],
  ['five hosts', { voters: 5, members: 5 }, { hosts: 2, promised: 2 }],
  ['seven hosts', { voters: 7, members: 7 }, { hosts: 3, promised: 3 }],
  ['five members and three voters', { voters: 3, members: 5 }, { hosts: 1, promised: 2, limit: 'voters' }],
  ['three members and five voters', { voters: 5, members: 3 }, { hosts: 1, limit: 'members' }],
  ['the same with two spares', { voters: 5, members: 3, spares: 2 }, { hosts: 2, promised: 1 }],
  ['one member and two spares', { voters: 3, members: 1, spares: 2, wanted: 3 }, { hosts: 0, limit: 'members' }],
  ['a lost host', { voters: 3, members: 3, down: ['c3', 'r3'] }, { hosts: 0, promised: 1 }],
  ['a lost voter', { voters: 3, members: 3, down: ['c3'] }, { hosts: 0, limit: 'voters', limitedBy: ['c1', 'c2'] }],
  ['a full member', { voters: 3, members: 3, full: ['r2'] }, { hosts: 0, limit: 'space', limitedBy: ['r2'] }],
  ['a full member and a spare', { voters: 3, members: 3, spares: 1, full: ['r2'] }, { hosts: 1 }],
  ['a closed firewall', { voters: 3, members: 3, undialable: ['c2', 'r2'] }, { hosts: 0, limit: 'reachability' }],
  [
    'two hosts that reach only the first',
    { voters: 3, members: 3, failedDials: apart(2, 3) },
    { hosts: 0, limit: 'reachability' },
  ],
  ['a link that only one end can dial', { voters: 3, members: 3, failedDials: { r2: ['c3', 'r3'] } }, { hosts: 1 }],
  ['a spare that misses a member', { voters: 3, members: 3, spares: 1, failedDials: apart(2, 4) }, { hosts: 1 }],
  ['five hosts with a broken pair', { voters: 5, members: 5, failedDials: apart(2, 3) }, { hosts: 1 }],
  ['five hosts with two', { voters: 5, members: 5, failedDials: { ...apart(2, 3), ...apart(4, 5) } }, { hosts: 0 }],
  ['one machine', { voters: 3, members: 3, hosts: 'aaa' }, { hosts: 0, servers: 1, limit: 'shared-host' }],
  ['two machines', { voters: 3, members: 3, hosts: 'aab' }, { hosts: 0, limitedBy: ['c1', 'c2', 'r1', 'r2'] }],
  ['a group that needs every copy', { voters: 3, members: 3, minReplicas: 3 }, { hosts: 0, promised: 0 }],
  ['three zones', { voters: 5, members: 5, zones: 'xxyyz' }, { hosts: 2, zones: 1 }],
  ['a zone with a majority', { voters: 5, members: 5, zones: 'xxxyz' }, { hosts: 2, zones: 0 }],
  ['a host without a zone', { voters: 3, members: 3, zones: 'xy' }, { hosts: 1, zones: null }],
])('the failure tolerance of %s', ([, layout, expected]) => {
  expect(failureTolerance(livenessOf(layout), 'main')).toMatchObject(expected)
})

test('a group that follows the size is measured against it while hosts are missing', () => {
  const liveness = { ...livenessOf({ voters: 3, members: 3 }), size: 5 }
  const groups = { main: { ...liveness.groups['main']!, followsSize: true as const } }
  expect(failureTolerance({ ...liveness, groups }, 'main')).toMatchObject({ hosts: 1, promised: 2 })
  expect(failureTolerance(liveness, 'main')).toMatchObject({ hosts: 1, promised: 1 })
})

test('nothing is stated for an unknown group, an older leader, or a leader that has not heard from everyone', () => {
  const liveness = livenessOf({ voters: 3, members: 3 })
  const { places: _, ...older } = liveness
  const main = { ...liveness.groups['main']!, up: ['r1'] }
  expect(failureTolerance(liveness, 'constructor')).toBeUndefined()
  expect(failureTolerance(older, 'main')).toBeUndefined()
  expect(failureTolerance({ ...liveness, configServers: { up: ['c1'], down: [], count: 3 } }, 'main')).toBeUndefined()
  expect(failureTolerance({ ...liveness, groups: { main } }, 'main')).toBeUndefined()
})

test('every set of as many hosts as may fail leaves a quorum, a member and enough replicas', async () => {
  const some = fc.subarray([...named('c', 7), ...named('r', 7)], { maxLength: 2 })
  const layouts = fc.record({
    voters: fc.integer({ min: 1, max: 7 }),
    members: fc.integer({ min: 1, max: 7 }),
    spares: fc.nat(3),
    hosts: fc.shuffledSubarray([...'aabbcdefgh'], { minLength: 10 }).map((all) => all.join('')),
    ...{ down: some, undialable: some, full: fc.subarray(named('r', 7), { maxLength: 2 }) },
  })
  await fc.assert(
    fc.property(layouts, (layout) => {
      const liveness = livenessOf(layout)
      const { hosts } = failureTolerance(liveness, 'main')!
      const { members, up, minReplicas } = liveness.groups['main']!
      const sets = [...'abcdefgh'].reduce((all, host) => [...all, ...all.map((set) => set + host)], [''])
      return sets
        .filter((lost) => lost.length > 0 && lost.length === hosts)
        .every((lost) => {
          const works = (id: string): boolean =>
            !lost.includes(liveness.places![id]!.address[0]!) && !layout.undialable.includes(id)
          const left = up.filter((id) => works(id) && !layout.full.includes(id))
          const hasQuorum = 2 * liveness.configServers.up.filter(works).length > layout.voters
          return hasQuorum && left.length >= minReplicas! && left.some((id) => members.includes(id))
        })
    }),
    { numRuns: 200, seed: 1 },
  )
})
