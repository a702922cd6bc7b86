// A layout outlasts its hosts (PROTOCOL P10), hosts change their roles (F8), and the leader stays near the members (P5).
import { foundingRegister } from '@coppice/configsvc'
import { configurationOf, DEFAULT_PARAMS, type ClusterSize } from '@coppice/protocol'
import { registeredReplicas } from '@coppice/protocol/internal/helpers'
import { describe, expect, test } from 'vitest'
import { Network } from '../../support/network.ts'

const NEAR = ['r1', 'r2']
const ALL = [...NEAR, 'r3']

/** Host N has the config server cN and the replica rN. The first three hosts vote. */
function hosts(count = 3): Network {
  const net = new Network({ replicas: 0 })
  for (let n = 1; n <= count; n++) addReplica(net, n)
  net.untilActive(ALL)
  net.setSize(3)
  return net
}

function addReplica(net: Network, n: number): void {
  net.addReplica(`r${n}`).address = `c${n}:11`
}

function withFarVoter(count = 3): Network {
  const net = hosts(count)
  net.setStandbys(NEAR, ['r3'])
  return net
}

function addVote(net: Network, n: number): void {
  net.joinConfig(`c${n}`)
  expect(net.change({ add: { id: `c${n}`, address: `c${n}:1` }, remove: null })).toMatchObject({ ok: true })
}

function lose(net: Network, n: number): void {
  for (const id of [`c${n}`, `r${n}`]) net.crash(id)
  net.runFor(3_000)
  expect(net.change({ add: null, remove: `c${n}` })).toMatchObject({ ok: true })
}

function replace(net: Network, n: number): void {
  lose(net, n)
  expect(net.unregister(`r${n}`)).toMatchObject({ ok: true })
  addReplica(net, 4)
  net.runFor(1_000)
  addVote(net, 4)
  net.runFor(3_000)
}

function restartConfigServers(net: Network): void {
  for (const id of net.configs.keys()) net.crash(id)
  for (const id of net.configs.keys()) net.restart(id)
  net.runFor(5_000)
}

describe("the host that takes a removed host's vote", () => {
  test('takes its place as a member, and the standby steps back', () => {
    const net = withFarVoter()
    replace(net, 2)
    expect(net.main).toMatchObject({ members: ['r1', 'r4'], preferred: ['r1', 'r4'], standbys: ['r3'] })
  })

  test('takes its place as a standby', () => {
    const net = withFarVoter()
    replace(net, 3)
    expect(net.main).toMatchObject({ members: NEAR, standbys: ['r4'] })
    expect(net.main).not.toHaveProperty('vacantStandbys')
  })

  test('takes its place even if it votes before the lost replica is unregistered', () => {
    const net = withFarVoter(4)
    lose(net, 2)
    addVote(net, 4)
    net.unregister('r2')
    net.untilActive(['r1', 'r4'])
  })

  test('is preferred to a voter that the operator has left out', () => {
    const net = hosts()
    net.reconfigure(NEAR)
    replace(net, 2)
    expect(net.main!.members).toEqual(['r1', 'r4'])
  })

  test('gets no place if the removed host had none', () => {
    const net = hosts()
    net.reconfigure(NEAR)
    replace(net, 3)
    expect(net.main!.members).toEqual(NEAR)
    expect(configurationOf(net.main!)).not.toHaveProperty('standbys')
  })
})

test.each([
  ['only its history has', undefined],
  ['0.9.0 has stored', [...NEAR, 'r4']],
])('a preference that %s does not name a replica that an earlier release has removed', (_, preferred) => {
  const net = hosts(4)
  net.reconfigure([...NEAR, 'r4'])
  net.crash('r4')
  net.untilActive(ALL)
  net.runFor(1_000)
  for (const { disk } of net.configs.values()) {
    const { value } = disk.accepted.get('main')!
    Object.assign(value, { preferred, servers: value.servers.filter(({ id }) => id !== 'r4') })
  }
  net.chosenByKey.clear()
  restartConfigServers(net)
  expect(net.leader!.core!.stats.liveness!.groups['main']!.preferred ?? ALL).toEqual(ALL)
})

describe('the config leader', () => {
  test('lists a lost spare as registered from its election on', () => {
    const net = hosts(4)
    net.crash('r4')
    for (const id of net.configs.keys()) net.crash(id)
    for (const id of net.configs.keys()) net.restart(id)
    const view = () => net.leader?.core?.stats.liveness?.groups['main']
    net.runUntil(() => view() !== undefined)
    expect(view()!.down).toEqual([])
    expect(registeredReplicas(view()!).sort()).toEqual([...ALL, 'r4'])
    net.runFor(5_000)
    expect(view()).toMatchObject({ up: ALL, down: ['r4'] })
    expect(view()).not.toHaveProperty('unclassified')
  })

  test('moves to the host of a named member, and stays there', () => {
    const net = hosts()
    const others = ALL.filter((id) => id.slice(1) !== net.leader!.id.slice(1))
    net.setStandbys(
      others,
      ALL.filter((id) => !others.includes(id)),
    )
    net.runFor(3_000)
    expect(others).toContain(`r${net.leader!.id.slice(1)}`)
    net.runFor(10_000)
    expect(net.eventsNamed('leadHandedOver')).toHaveLength(1)
  })

  test('hands over to a near host, although the standby has stepped in and answers last', () => {
    const net = withFarVoter()
    net.runFor(3_000)
    const old = net.leader!.id
    const near = old === 'c1' ? 'c2' : 'c1'
    net.crash(`r${old.slice(1)}`)
    net.runFor(3_000)
    net.filter = (from, to, { kind }) => !(from === near && to === old && kind === 'confirmed')
    net.runFor(300)
    net.leave(old)
    net.untilOtherLeads(old, 1_000)
    expect(net.leader!.id).toBe(near)
  })

  test('stays when the member on its host fails', () => {
    const net = hosts()
    const { id } = net.leader!
    net.crash(`r${id.slice(1)}`)
    net.runFor(10_000)
    expect(net.leader!.id).toBe(id)
  })
})

describe('a demoted host', () => {
  test('keeps its place until its vote has moved, and is then a standby whatever it reports', () => {
    const net = hosts(4)
    expect(net.setRoles(['r2'], false)).toMatchObject({ ok: true })
    addVote(net, 4)
    net.runFor(3_000)
    expect(net.main!.members).toEqual(ALL)
    net.withdrawVote('c2')
    net.untilActive(['r1', 'r3', 'r4'])
    restartConfigServers(net)
    expect(configurationOf(net.main!)).toMatchObject({ members: ['r1', 'r3', 'r4'], standbys: ['r2'] })
  })

  test('leaves its named place to the next voter', () => {
    const net = withFarVoter(4)
    net.setRoles(['r2'], false)
    addVote(net, 4)
    net.withdrawVote('c2')
    net.untilActive(['r1', 'r4'])
    expect(configurationOf(net.main!).standbys).toEqual(['r3', 'r2'])
  })

  test('leaves a group smaller if there is no other host, and returns after a promotion', () => {
    const net = hosts()
    net.setRoles(['r2', 'r3'], false)
    for (const id of ['c2', 'c3']) net.withdrawVote(id)
    net.untilActive(['r1'])
    expect(net.main!.wanted).toBe(3)
    net.setRoles(['r2', 'r3'], true)
    net.untilActive(ALL)
  })

  test('stays a member while the only host that could replace it is down', () => {
    const net = hosts(4)
    net.crash('r4')
    net.setRoles(['r2'], false)
    net.withdrawVote('c2')
    net.runFor(5_000)
    expect(net.main!.members).toEqual(ALL)
  })

  test.each([
    [ALL, 'no host would be left to vote'],
    [['r9'], 'unknown server r9'],
  ])('cannot be %s', (ids, reason) => {
    expect(hosts().setRoles(ids, false)).toMatchObject({ ok: false, message: expect.stringContaining(reason) })
  })
})

test('a promoted host keeps following the log until it has a place', () => {
  const net = hosts(4)
  net.setRoles(['r4'], false)
  net.setRoles(['r4'], true)
  expect(net.main).not.toHaveProperty('nonVoting')
  expect(configurationOf(net.main!).standbys).toEqual(['r4'])
})

test.each<[ClusterSize, number[], string[]]>([
  [3, [2, 2, 1], ['3 by size', '3 by size', '1']],
  [5, [4, 3], ['5 by size', '3']],
  [3, [3, -2, 2, -1], ['3 by size', '3 by size', '2', '1']],
  [3, [5, 5], ['5', '5']],
])(
  'a rebuilt cluster of size %i, whose groups had %j members (negative: beside a standby), wants %j',
  (size, counts, expected) => {
    const server = { id: 'r1', storeId: 's', address: 'h:11' }
    const groups = counts.map((count, i) => ({
      ...{ group: i === 0 ? 'main' : `g${i}`, replica: server, epoch: 1, checkpointId: 'c', start: 1 },
      ...{ wanted: Math.abs(count), hasStandbys: count < 0, params: DEFAULT_PARAMS, detail: '' },
    }))
    const founding = {
      clusterId: 'x',
      configServer: { ...server, id: 'c1' },
      formerConfigServers: [],
      removedGroups: [],
    }
    const { accepted } = foundingRegister({ ...founding, size, groups })
    expect(accepted.map(({ value }) => `${value.wanted}${value.followsSize ? ' by size' : ''}`)).toEqual(expected)
  },
)
