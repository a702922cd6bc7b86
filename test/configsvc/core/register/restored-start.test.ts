// A group that begins with a state restored from a backup (PROTOCOL P7).
import { expect, it } from 'vitest'
import { Network } from '../../support/network.ts'

const START = 2 ** 44 + 77

function withRestored(...ids: string[]): Network {
  const net = new Network({ replicas: 4 })
  for (const [i, id] of ids.entries()) net.replicas.get(id)!.next = START + i
  return net
}

it('a restored replica leads the first epoch, which starts where its state ends', () => {
  const net = withRestored('r4')
  const sources: unknown[] = []
  net.filter = (_from, _to, message) => {
    if (message.kind === 'enter') sources.push((message as unknown as { sources: unknown }).sources)
    return true
  }
  net.runUntil(() => net.main?.epoch === 1)
  expect(net.main).toMatchObject({ start: START, members: ['r4', 'r1', 'r2'] })
  expect(net.main!.history[0]).toMatchObject({ cause: 'bootstrap', detail: 'r4 was restored from a backup' })
  expect(sources[0]).toMatchObject([{ server: { id: 'r4' }, base: START }])
})

it('a silent restored replica is waited for, although enough others run', () => {
  const net = withRestored('r4')
  const others = ['r1', 'r2', 'r3'].map((id) => net.replicas.get(id)!)
  for (const each of others) each.crash()
  net.runUntil(() => net.main?.servers.some(({ id }) => id === 'r4') === true)
  net.runFor(1_000)
  net.replicas.get('r4')!.crash()
  net.runFor(3_000)
  for (const each of others) each.restart()
  net.runFor(10_000)
  expect(net.main!.epoch).toBe(0)
  net.replicas.get('r4')!.restart()
  net.runUntil(() => net.main?.epoch === 1, 20_000)
  expect(net.main!.start).toBe(START)
})

it('empty replicas do not displace a restored one whose first epoch was abandoned', () => {
  const net = withRestored('r4')
  const others = ['r1', 'r2', 'r3'].map((id) => net.replicas.get(id)!)
  for (const each of others) each.catchUp = 'mute'
  net.runUntil(() => net.eventsNamed('attemptAbandoned').length > 0, 60_000)
  expect(net.replicas.get('r4')!.epoch).toBe(1)
  for (const each of others) each.catchUp = 'delta'
  net.runUntil(() => net.main!.epoch > 0, 60_000)
  expect(net.main).toMatchObject({ start: START, members: expect.arrayContaining(['r4']) })
})

it('two replicas that were restored to different states start no epoch', () => {
  const net = withRestored('r1', 'r2')
  net.runFor(10_000)
  expect(net.main!.epoch).toBe(0)
})

it('a backup that needs an upgrade starts without the newer servers, which join after the upgrade', () => {
  const net = withRestored('r4')
  for (const [id, replica] of net.replicas) replica.digest = id === 'r4' ? 'shop/1' : 'shop/2'
  net.filter = (from, _to, message) => {
    if (message.kind === 'report' && from === 'r4') Object.assign(message, { versions: ['shop/1', 'shop/2'] })
    return true
  }
  net.runUntil(() => net.main?.epoch === 1)
  expect(net.main).toMatchObject({ start: START, members: ['r4'] })
  net.replicas.get('r4')!.digest = 'shop/2'
  net.runUntil(() => net.main!.members.length === 3, 120_000)
})
