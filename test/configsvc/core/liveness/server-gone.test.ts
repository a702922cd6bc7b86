// A member whose process has ended, as its port says: it is replaced without waiting for T_fail, and what it was
// granted is waited for all the same.
import { expect, it } from 'vitest'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { Network } from '../../support/network.ts'

function running() {
  const net = new Network({ replicas: 3 })
  net.runUntil(() => net.main?.epoch === 1 && net.main!.members.every((id) => net.replicas.get(id)!.leaseValid()))
  return net
}

it('when the port of a member refuses connections, the group goes on once its lease has expired', () => {
  const net = running()
  const at = net.now
  net.crash('r1')
  net.seemsGone('r1')
  net.runUntil(() => net.main!.epoch === 2, 5_000)
  expect(net.now - at).toBeGreaterThan(DEFAULT_PARAMS.leaseMs - 1.5 * DEFAULT_PARAMS.renewMs)
  expect(net.now - at).toBeLessThan(DEFAULT_PARAMS.leaseMs + 20)
  expect(net.main!.history.at(-1)).toMatchObject({ cause: 'failover', detail: 'r1 has ended' })
})

it('a refusal at the port of another store changes nothing', () => {
  const net = running()
  net.seemsGone('r1', 'another')
  net.runFor(1_000)
  expect(net.main!.epoch).toBe(1)
})

it('a member whose port refused connections returns when it is heard again', () => {
  const net = running()
  net.seemsGone('r3')
  net.runUntil(() => net.main!.epoch > 1, 5_000)
  net.runUntil(() => net.main!.members.includes('r3'), 30_000)
  expect(net.eventsNamed('serverGone')).toHaveLength(1)
})

it('a leader whose port refuses the connections of only one follower keeps leading', () => {
  const net = running()
  const leader = net.leader!.id
  for (const id of net.configs.keys()) {
    if (id !== leader) net.refuses(leader, id)
    net.runFor(1_000)
  }
  expect(net.eventsNamed('leaderElected')).toHaveLength(1)
})

it.each([false, true])('the followers replace an exited leader early, whichever notices first (%s)', (isReversed) => {
  const net = running()
  const leader = net.leader!.id
  const followers = [...net.configs.keys()].filter((id) => id !== leader)
  net.crash(leader)
  for (const id of isReversed ? followers.toReversed() : followers) {
    net.runFor(80)
    net.refuses(leader, id)
  }
  net.untilOtherLeads(leader, 100)
  expect(net.eventsNamed('leaderElected')).toHaveLength(2)
})
