// A standby that lacks a group is a failure in `doctor`, and shows in the metric of its alert (PROTOCOL F7).
import type { Liveness } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { hostedGroupFindings } from '../../../packages/monitoring/src/diagnosis/deployment/hosted-groups.ts'
import { standbyGroups } from '../../../packages/monitoring/src/metrics/standby-groups.ts'

const groupOn = (up: string[], more = {}) => ({
  members: up.slice(0, 1),
  wanted: 1,
  up,
  down: [],
  eligible: [],
  ...more,
})

const livenessWith = (role: object): Liveness => ({
  leader: 'c1',
  configServers: { up: ['c1'], down: [] },
  groups: { main: groupOn(['r1', 'r2'], role), orders: groupOn(['r1']), dedicated: groupOn(['d1']) },
})

function findingsWith(liveness: Liveness, hosted: Record<string, string[]>) {
  const servers = Object.entries(hosted).map(([id, groups]) => ({ id, groups: groups.map((group) => ({ group })) }))
  return hostedGroupFindings({ servers, liveness } as never, { by: 'run', options: '', hasQuorum: true } as never)
}

test.each([{ nonVoting: ['r2'] }, { namedStandbys: ['r2'] }])('a standby of %j must have every group', (role) => {
  const liveness = livenessWith(role)
  const [finding] = findingsWith(liveness, { r1: ['main', 'orders'], r2: ['main'] })
  expect(finding).toMatchObject({ effect: 'A recovery from the standby r2 would lose that group' })
  expect(finding!.isAdvice).toBeUndefined()
  expect(standbyGroups(liveness)).toEqual([{ group: 'orders', replica: 'r2', hasGroup: false }])
  const groups = { ...liveness.groups, orders: groupOn(['r1', 'r2']) }
  expect(standbyGroups({ groups })).toEqual([{ group: 'orders', replica: 'r2', hasGroup: true }])
})

test('a standby has its groups while a new leader has not heard from it', () => {
  const { groups } = livenessWith({ nonVoting: ['r2'] })
  const orders = groupOn(['r1'], { unclassified: ['r2'] })
  expect(standbyGroups({ groups: { ...groups, orders } })).toEqual([{ group: 'orders', replica: 'r2', hasGroup: true }])
})

test('a spare that lacks a group gets only advice', () => {
  expect(findingsWith(livenessWith({}), { r1: ['main', 'orders'], r2: ['main'] })).toMatchObject([{ isAdvice: true }])
  expect(standbyGroups(livenessWith({}))).toEqual([])
})

test('doctor does not advise extending a removed group that a standby still hosts', () => {
  expect(findingsWith(livenessWith({ nonVoting: ['r2'] }), { r1: ['main'], r2: ['main', 'removed'] })).toEqual([])
})
