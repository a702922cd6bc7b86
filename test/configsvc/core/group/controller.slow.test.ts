// Groups in which nothing happens, as the config leader looks after them (PROTOCOL 2).
import { storeIdWithin } from '@coppice/protocol'
import { describe, expect, it, vi } from 'vitest'
import { GroupController } from '../../../../packages/configsvc/src/core/group/controller.ts'
import { OwnHealth } from '../../../../packages/configsvc/src/core/liveness/own-health.ts'
import { MAX_REST_MS } from '../../../../packages/configsvc/src/core/tuning.ts'
import { Network } from '../../support/network.ts'

const OTHERS = ['x1', 'x2', 'x3']

/**
 * `main` on r1, r2, r3, and `other` on the same three processes, where it is called x1, x2, x3. `busy`: so many more
 * groups never quiesce.
 */
function withOther(busy = 0): Network {
  const net = new Network({ replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  for (const id of OTHERS) net.addReplica(id, 'other').storeId = storeIdWithin(`store-r${id.slice(1)}`, 'other')
  const names = Array.from({ length: busy }, (_, i) => `g${i}`)
  for (const name of names) for (const i of [1, 2, 3]) net.addReplica(`${name}-${i}`, name)
  const isThere = (name: string): boolean => net.newestByGroup.get(name)?.epoch === 1
  net.runUntil(() => ['other', ...names].every(isThere), 20_000, 'all groups')
  net.runFor(1_000)
  return net
}

function quiesce(net: Network, ids: readonly string[]): void {
  for (const id of ids) net.replicas.get(id)!.quiesce()
  net.runFor(3_000)
}

const other = (net: Network) => net.newestByGroup.get('other')!

describe('a quiescent group', () => {
  it('a quiescent group is left alone', () => {
    const net = withOther()
    quiesce(net, OTHERS)
    const looked = vi.spyOn(GroupController.prototype, 'onTick')
    net.runFor(2_000)
    const groups = new Set(looked.mock.contexts)
    looked.mockRestore()
    expect(groups.size).toBe(1)
    expect(other(net).epoch).toBe(1)
  })

  it('the expiry of the reports of a quiescent group is no stall of the leader', () => {
    const net = withOther()
    quiesce(net, OTHERS)
    net.runFor(MAX_REST_MS - 5_000)
    const paused = vi.spyOn(OwnHealth.prototype, 'onPause')
    net.runFor(5_000)
    const longestMs = Math.max(...paused.mock.calls.map(([, ms]) => ms))
    paused.mockRestore()
    expect(longestMs).toBeCloseTo(0)
  })

  it('another member leads when the process of a quiescent primary dies', () => {
    const net = withOther()
    quiesce(net, OTHERS)
    const [primary] = other(net).members
    for (const id of [primary!, primary!.replace('x', 'r')]) net.replicas.get(id)!.crash()
    net.runUntil(() => other(net).members.length === 2, 3_000, 'the failover')
  })

  // What goes wrong with one of several groups ends it alone, and its process speaks on.
  it('a quiescent primary that fails alone is missed once another member wakes', () => {
    const net = withOther()
    const [primary, backup] = other(net).members
    quiesce(net, OTHERS)
    net.replicas.get(primary!)!.crash()
    net.runFor(5_000)
    expect(other(net).epoch).toBe(1)
    net.replicas.get(backup!)!.quiescent = false
    net.runUntil(() => !other(net).members.includes(primary!), 3_000, 'the failover')
  })

  it('when one member wakes, the others are asked to report, and stay', () => {
    const net = withOther()
    quiesce(net, OTHERS.slice(1))
    net.runFor(10_000)
    expect(other(net).epoch).toBe(1)
    expect(OTHERS.map((id) => net.replicas.get(id)!.quiescent)).toEqual([false, true, true])
  })

  it.each([0, 20])('a member whose process is heard again rejoins, beside %i busy groups', (busy) => {
    const net = withOther(busy)
    quiesce(net, OTHERS)
    for (const id of ['r3', 'x3']) net.isolate(id)
    net.runUntil(() => other(net).members.length === 2, 5_000, 'the failover')
    quiesce(net, ['x1', 'x2'])
    net.heal()
    net.runUntil(() => other(net).members.length === 3, 10_000, 'x3 to come back')
  })

  it.each([0, 1, 2, 3, 4, 5])('all members stay if the first message of a new leader is lost (%i)', (moment) => {
    const net = withOther()
    quiesce(net, OTHERS)
    net.runFor(37 * moment)
    const old = net.leader!.id
    let lost = 0
    net.filter = (from, to, m) => m.kind !== 'answer' || to !== 'x3' || m.leader !== from || from === old || lost++ > 0
    net.crash(old)
    net.runFor(10_000)
    expect(lost).toBeGreaterThan(1)
    expect(other(net).epoch).toBe(1)
  })

  // P6: it may know only config servers that are gone.
  it.each([0, 20])('the leader calls a silent server, beside %i busy groups', (busy) => {
    const net = withOther(busy)
    net.replicas.get('x3')!.crash()
    net.runUntil(() => other(net).members.length === 2, 5_000, 'the failover')
    quiesce(net, ['x1', 'x2'])
    net.effects.length = 0
    net.runFor(5_000)
    const sent = net.effects.filter(
      ({ effect: e }) => e.kind === 'send' && e.to === 'x3' && e.message.kind === 'answer',
    )
    expect(sent.length).toBeGreaterThan(2)
  })
})

// P1. Requests for leases begin rounds all the time.
it.each([0, 20])('a lost proposal is repeated, beside %i busy groups', (busy) => {
  const net = withOther(busy)
  const leader = net.leader!.id
  let lost = 0
  net.filter = (_from, _to, m) => m.kind !== 'propose' || m.value.group !== 'late' || ++lost > 2
  net.addReplica('y1', 'late')
  net.runUntil(() => net.newestByGroup.has('late'), 5_000, 'the new group')
  expect(net.leader!.id).toBe(leader)
})
