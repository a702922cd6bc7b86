// How long a member may be silent, case by case (PROTOCOL 2.8, S1 and S3).
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { OwnHealth } from '../../../../packages/configsvc/src/core/liveness/own-health.ts'
import { deadlineOf } from '../../../../packages/configsvc/src/core/liveness/timeouts.ts'

interface Case {
  /** The silent member. The primary is r1. */
  id?: string
  /** What the silent member and the other members have last reported. */
  own?: object
  peers?: object
  leaseMs?: number
  leaderStallMs?: number
}

function timeoutMs({ id = 'r2', own, peers, leaseMs, leaderStallMs = 0 }: Case): number {
  const members = ['r1', 'r2', 'r3']
  const chosen = { members, servers: members.map((each) => ({ id: each })), epoch: 1, params: NEW_GROUP_PARAMS }
  const health = new OwnHealth()
  health.stalls.add(0, leaderStallMs)
  const report = (of: string) => ({
    epoch: 1,
    nonce: leaseMs === undefined ? '' : 'nonce',
    leaseMs,
    timing: { lateMs: 0, jitterMs: 0, overloaded: false, ...(of === id ? own : { overdue: id, ...peers }) },
  })
  const times = { silentSince: () => 0, processHeardAt: () => 0, goneAt: () => Infinity }
  return deadlineOf({ judge: { now: 0, chosen, health }, failMs: 1_000, report, ...times } as never, id)
}

test.each<[string, Case, number]>([
  ['a member that no peer misses gets the usual timeout', { peers: { overdue: undefined } }, 1_000],
  ['a backup that the primary misses gets the short timeout', {}, 200],
  ['a primary gets twice the short timeout', { id: 'r1' }, 400],
  ['a snapshot doubles the short timeout', { own: { load: ['disk'] } }, 400],
  ['no member times out before its lease ends', { leaseMs: 450 }, 450],
  ['a short stall of a peer changes nothing', { peers: { jitterMs: 40 } }, 200],
  ['a slightly longer stall prolongs the timeout slightly', { peers: { jitterMs: 41 } }, 205],
  ['a stall of the member itself prolongs the timeout', { own: { jitterMs: 72 } }, 360],
  ['no stall prolongs the short timeout beyond the usual one', { peers: { jitterMs: 620 } }, 1_000],
  ['an older stall of an idle member changes nothing', { own: { lateMs: 100 } }, 200],
  ['a busy member that has stalled gets the usual timeout', { own: { lateMs: 100, load: ['cpu'] } }, 1_000],
  ['a leader that has stalled once uses the usual timeout', { leaderStallMs: 220 }, 1_000],
  ['an overload of the other replicas allows the longest timeout', { peers: { overloaded: true } }, 4_000],
])('%s', (_title, given, expected) => {
  expect(timeoutMs(given)).toBe(expected)
})
