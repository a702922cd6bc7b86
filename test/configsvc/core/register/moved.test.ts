// Config servers that come back under other addresses: their stores say who they are (PROTOCOL P6).
import { describe, expect, it } from 'vitest'
import { Network } from '../../support/network.ts'

function running(): Network {
  const net = new Network({ configs: 3, replicas: 3 })
  net.untilActive(['r1', 'r2', 'r3'])
  return net
}

function move(net: Network, id: string, address: string): void {
  net.crash(id)
  net.moved.set(id, address)
  net.restart(id)
}

const addresses = (net: Network): string[] => net.main!.configServers.map((s) => s.address)

describe('a config server with another address', () => {
  it('config servers that all move at once are found at their new addresses', () => {
    const net = running()
    for (const id of ['c1', 'c2', 'c3']) net.crash(id)
    for (const id of ['c1', 'c2', 'c3']) move(net, id, `${id}:2`)
    net.runUntil(() => addresses(net).join() === 'c1:2,c2:2,c3:2', 10_000, 'the new addresses')
    expect(net.main!.members).toEqual(['r1', 'r2', 'r3'])
  })

  it('the register follows config servers that move one by one', () => {
    const net = running()
    for (const id of ['c1', 'c2', 'c3']) {
      move(net, id, `${id}:2`)
      net.runUntil(() => addresses(net).includes(`${id}:2`), 10_000, `${id} where it is`)
    }
    expect(net.main!.configServers.map((s) => s.id)).toEqual(['c1', 'c2', 'c3'])
  })

  it('a moved server is dialed at its new address before there is a leader', () => {
    const net = running()
    for (const id of ['c1', 'c2', 'c3']) net.crash(id)
    move(net, 'c1', 'c1:2')
    net.effects.length = 0
    net.restart('c2')
    net.runUntil(
      () => net.effects.some(({ id, effect }) => id === 'c2' && effect.kind === 'address' && effect.address === 'c1:2'),
      5_000,
      'c2 to hear of the new address of c1',
    )
  })

  // Another store under the id has lost its memory: whoever it is, it turns nobody's traffic away.
  it('another store under the same id cannot change the address', () => {
    const net = running()
    net.wipeConfig('c3')
    net.moved.set('c3', 'c3:2')
    net.restart('c3')
    net.runFor(5_000)
    expect(addresses(net)).toEqual(['c1:1', 'c2:1', 'c3:1'])
  })

  it('additional groups learn the new addresses too', () => {
    const net = running()
    net.addReplica('x1', 'other')
    net.runUntil(() => net.newestByGroup.has('other'), 5_000, 'the other group')
    move(net, 'c2', 'c2:2')
    const known = (): boolean => net.newestByGroup.get('other')!.configServers.some((s) => s.address === 'c2:2')
    net.runUntil(known, 10_000, 'the new address in the other group')
  })

  it('another group follows a server that moves and moves back during an update', () => {
    const net = running()
    net.addReplica('x1', 'other')
    net.runUntil(() => net.newestByGroup.has('other'), 5_000, 'the other group')
    net.runFor(1_000)
    const leader = net.leader!.id
    const id = ['c1', 'c2', 'c3'].find((each) => each !== leader)!
    net.filter = (_from, _to, m) => m.kind !== 'propose' || m.value.group === 'main'
    for (const address of [`${id}:2`, `${id}:1`]) {
      move(net, id, address)
      net.runUntil(() => addresses(net).includes(address), 5_000, `${id} at ${address}`)
    }
    net.runFor(500)
    net.filter = () => true
    net.runFor(5_000)
    expect(net.leader!.id).toBe(leader)
    expect(net.newestByGroup.get('other')!.configServers).toEqual(net.main!.configServers)
  })
})
