// Several groups of one cluster in the config service: which servers they have, how they end, and that a
// name is used once.
import { storeIdWithin } from '@coppice/protocol'
import { describe, expect, it } from 'vitest'
import { Network } from '../../support/network.ts'

const OTHERS = ['x1', 'x2', 'x3']

/** A server that hosts `other` beside the group that it was started for. */
function addHost(net: Network, id: string): void {
  const replica = net.addReplica(id, 'other')
  replica.storeId = storeIdWithin(replica.storeId, 'other')
}

/** `main` on r1, r2, r3, and a group `other`. */
function withOther(): Network {
  const net = new Network({ replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  for (const id of OTHERS) addHost(net, id)
  net.runUntil(() => epochOf(net) === 1, 5_000, 'group other')
  return net
}

const other = (net: Network) => net.newestByGroup.get('other')!
const epochOf = (net: Network): number | undefined => net.newestByGroup.get('other')?.epoch
const serversOf = (net: Network): string[] => (net.newestByGroup.get('other')?.servers ?? []).map(({ id }) => id)

describe('servers', () => {
  it('a server registers in two groups, with a store for each', () => {
    const net = withOther()
    const r1 = net.replicas.get('r1')!
    r1.group = 'other'
    r1.storeId = storeIdWithin(r1.storeId, 'other')
    r1.epoch = 0
    net.runFor(1_000)
    expect(other(net).servers.find(({ id }) => id === 'r1')?.storeId).toBe('store-r1.other')
    expect(net.main!.servers.find(({ id }) => id === 'r1')?.storeId).toBe('store-r1')
  })

  it('a server is refused while another with its id is alive in another group', () => {
    const net = withOther()
    const x1 = net.replicas.get('x1')!
    const stranger = net.addReplica('x1')
    stranger.storeId = 'strange'
    net.runFor(3_000)
    expect(net.main!.servers.map(({ id }) => id)).not.toContain('x1')
    x1.crash()
    net.runFor(3_000)
    expect(net.main!.servers.map(({ id }) => id)).toContain('x1')
  })
})

/** r4, a spare of `main`, hosts `other`, too. */
function joinOther(net: Network): void {
  const r4 = net.addReplica('r4')
  net.runUntil(() => net.main!.servers.some(({ id }) => id === 'r4'), 5_000, 'r4 in main')
  r4.group = 'other'
  r4.storeId = storeIdWithin(r4.storeId, 'other')
}

describe('a config server that is down', () => {
  it('does not keep a replica from joining a second group', () => {
    const net = new Network({ replicas: 3 })
    net.untilActive(['r1', 'r2', 'r3'])
    const down = net.leader!.id
    net.crash(down)
    net.untilOtherLeads(down, 10_000)
    joinOther(net)
    net.runUntil(() => serversOf(net).length === 1, 5_000, 'r4 in group other')
  })
})

describe('the end of a group', () => {
  it('a removed group has no servers, and does not take its former ones back', () => {
    const net = withOther()
    expect(net.endGroup('other')).toMatchObject({ ok: true, message: 'group other was removed' })
    net.runFor(3_000)
    expect(other(net)).toMatchObject({ epoch: 0, members: [], servers: [], history: [] })
    const events = net.eventsNamed('strangerRefused').filter(({ group }) => group === 'other')
    expect(events[0]).toMatchObject({
      reason: 'group other was removed; remove it here too: coppice group rm other --yes',
    })
    // They are told, so that they put it aside.
    const sent = net.effects.flatMap(({ effect }) =>
      effect.kind === 'send' && effect.message.kind === 'answer' && effect.message.ended === true
        ? [[effect.to, effect.message.group]]
        : [],
    )
    expect(new Set(sent.map(String))).toEqual(new Set(['x1,other', 'x2,other', 'x3,other']))
    // So are clients, by every config server.
    for (const id of ['c1', 'c2', 'c3']) {
      net.ask(id, 1, { kind: 'getConfig', requestId: 2, group: 'other' })
      expect(net.replies.at(-1)!.message).toMatchObject({ kind: 'config', ended: true })
    }
    // Nobody is waited for.
    net.ask(net.leader!.id, 1, { kind: 'status', requestId: 1 })
    const answer = net.replies.at(-1)!.message
    expect(answer.kind === 'statusAnswer' && answer.status.note).toBe('')
  })

  it('the name of a removed group is not reused, and new servers are told so', () => {
    const net = withOther()
    net.endGroup('other')
    for (const id of ['y1', 'y2', 'y3']) net.addReplica(id, 'other')
    net.runFor(10_000)
    expect(other(net)).toMatchObject({ epoch: 0, servers: [] })
    const sent = net.eventsNamed('strangerRefused').find(({ id }) => id === 'y1')
    expect(sent).toMatchObject({
      reason: 'the name other belonged to a group that was removed, and cannot be reused; choose another name',
    })
  })

  it('the name of a removed group that never started is not reused', () => {
    const net = new Network({ replicas: 3 })
    net.untilActive(['r1', 'r2', 'r3'])
    addHost(net, 'x1')
    net.runUntil(() => serversOf(net).length === 1, 5_000, 'x1 in group other')
    expect(net.endGroup('other')).toMatchObject({ ok: true })
    for (const id of OTHERS) net.addReplica(id, 'other')
    net.runFor(10_000)
    expect(other(net)).toMatchObject({ epoch: 0, servers: [] })
  })

  it('removing a group that is about to start does not stop the config server', () => {
    const net = new Network({ replicas: 3 })
    net.untilActive(['r1', 'r2', 'r3'])
    for (const id of OTHERS) addHost(net, id)
    net.runUntil(() => serversOf(net).length === 3, 5_000, 'three servers in group other')
    // The end is proposed and cannot be chosen while the first epoch is prepared.
    net.filter = (_from, _to, { kind }) => kind !== 'accepted'
    net.ask(net.leader!.id, 1, { kind: 'admin', requestId: 1, adminId: 'end', group: 'other', to: [], remove: true })
    net.runUntil(() => net.eventsNamed('attemptBegun').some(({ group }) => group === 'other'), 2_000, 'the attempt')
    net.filter = () => true
    net.runFor(5_000)
    expect(other(net)).toMatchObject({ epoch: 0, servers: [] })
    expect(net.main!.members).toEqual(['r1', 'r2', 'r3'])
  })

  it('a group with servers of its own is removed once they have stopped', () => {
    const net = new Network({ replicas: 3 })
    net.untilActive(['r1', 'r2', 'r3'])
    for (const id of OTHERS) net.addReplica(id, 'own')
    net.runUntil(() => net.newestByGroup.get('own')?.epoch === 1, 5_000, 'group own')
    expect(net.endGroup('own')).toMatchObject({
      ok: false,
      message:
        'group own cannot be removed while the servers that were started for it are running: stop x1, x2, x3 first',
    })
    expect(net.newestByGroup.get('own')).toMatchObject({ epoch: 1, wanted: 3 })
    for (const id of OTHERS) net.crash(id)
    net.runFor(3_000)
    expect(net.endGroup('own')).toMatchObject({ ok: true })
  })

  it('the main group cannot be removed, and an unknown group is reported as unknown', () => {
    const net = withOther()
    expect(net.endGroup('main')).toMatchObject({
      ok: false,
      message: 'group main cannot be removed, because it records the config servers of the cluster',
    })
    expect(net.endGroup('nix')).toMatchObject({ ok: false, message: 'group nix is unknown' })
  })
})

describe('a leader of many groups', () => {
  it('a new leader recommits many groups in portions, main first, so that its heartbeat gets through', () => {
    const net = new Network({ replicas: 3 })
    net.untilActive(['r1', 'r2', 'r3'])
    const names = Array.from({ length: 100 }, (_, i) => `g${i}`)
    for (const name of names) net.addReplica(`of-${name}`, name)
    net.runUntil(() => names.every((name) => net.newestByGroup.has(name)), 20_000, 'all groups')
    const before = net.leader!.id
    net.effects.length = 0
    net.crash(before)
    net.runUntil(() => net.leader !== undefined && net.leader.id !== before, 10_000, 'next leader')
    const stats = () => net.leader!.core!.stats
    net.runUntil(() => 'main' in stats().groups)
    expect(stats().hasAllGroups).toBe(false)
    net.runUntil(() => stats().hasAllGroups === true)
    expect(Object.keys(stats().groups)).toHaveLength(101)
    net.runFor(2_000)
    const announced = net.effects.flatMap(({ effect }) => {
      if (effect.kind !== 'send') return []
      const { message } = effect
      return message.kind === 'propose' ? [message.value.group] : message.kind === 'accepted' ? ['accepted'] : []
    })
    expect(announced[0]).toBe('main')
    expect(new Set(announced.slice(0, announced.indexOf('accepted'))).size).toBe(32)
    expect(new Set(announced)).toEqual(new Set([...names, 'main', 'accepted']))
    expect(net.leader!.core!.stats.groups).toHaveProperty('g99')
  })
})
