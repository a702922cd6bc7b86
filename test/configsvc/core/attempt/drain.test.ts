// Planned changes as the config service carries them out (PROTOCOL 2): they drain first, hand-overs
// keep the members, and a member that goes down is let go before it is silent.
import { expect, it } from 'vitest'
import { DEFAULT_PARAMS } from '@coppice/protocol'
import { RETURN_MS } from '../../../../packages/configsvc/src/core/tuning.ts'
import { Network } from '../../support/network.ts'
import type { NetworkOptions } from '../../support/network.ts'

function running(options: NetworkOptions = {}): Network {
  const net = new Network({ replicas: 3, ...options })
  net.runUntil(() => net.main?.epoch === 1 && net.main.members.every((id) => net.replicas.get(id)!.leaseValid()))
  return net
}

/** What was sent to replicas from here on, as `kind to`, once each. */
function listen(net: Network, ...kinds: string[]): string[] {
  const received: string[] = []
  net.filter = (_from, to, { kind }) => {
    const what = `${kind} ${to}`
    if (kinds.includes(kind) && received.at(-1) !== what) received.push(what)
    return true
  }
  return received
}

function handOver(net: Network, to: string, adminId = `to-${to}`): unknown {
  const from = net.replies.length
  net.ask(net.leader!.id, 1, { kind: 'admin', requestId: 1, adminId, group: 'main', to: [to], handover: true })
  net.runUntil(() => net.replies.length > from, 20_000, 'an answer')
  const { message } = net.replies.at(-1)!
  return message.kind === 'adminAnswer' ? message.result : undefined
}

it('a handover keeps the members', () => {
  const net = running()
  expect(handOver(net, 'r3')).toMatchObject({ ok: true, epoch: 2 })
  expect(net.main).toMatchObject({ members: ['r3', 'r1', 'r2'], wanted: 3 })
  expect(net.main!.history.at(-1)).toMatchObject({ cause: 'operator', detail: 'hand over to r3' })
})

it('a handover to the primary changes nothing', () => {
  const net = running()
  expect(handOver(net, 'r1')).toMatchObject({ ok: true, message: 'epoch 1 has this primary already' })
  expect(net.main!.epoch).toBe(1)
})

it('a handover to a server that is no member is refused', () => {
  const net = running({ replicas: 4 })
  const spare = ['r1', 'r2', 'r3', 'r4'].find((id) => !net.main!.members.includes(id))!
  expect(handOver(net, spare)).toMatchObject({ ok: false, message: expect.stringContaining('is not a member') })
})

it('a planned change drains the next primary and then the old one, whose answer seals the epoch', () => {
  const net = running()
  const received = listen(net, 'announce', 'drain', 'drained', 'seal', 'sealReply', 'enter')
  expect(handOver(net, 'r2')).toMatchObject({ ok: true })
  expect(received[0]).toMatch(/^announce/)
  const asked = received.filter((what) => /^(drain|seal|enter) /.test(what))
  expect(asked.slice(0, 2)).toEqual(['drain r2', 'drain r1'])
  // One answer is enough: nobody is asked to seal, and ENTER follows at once.
  expect(asked[2]).toMatch(/^enter/)
  expect(asked.filter((what) => what.startsWith('seal'))).toEqual([])
  expect(net.main!.history.at(-1)!.catchUp.map(({ how }) => how)).toEqual(['none', 'none', 'none'])
})

it('all members are sealed if the drained primary lacks entries or has some in flight', () => {
  for (const wrong of ['lost', 'inFlight'] as const) {
    const net = running()
    const r1 = net.replicas.get('r1')!
    for (let i = 0; i < 5; i++) net.write()
    net.runFor(500)
    const { next } = r1
    const sealed = new Set<string>()
    net.filter = (_from, to, { kind }) => {
      if (kind === 'seal') sealed.add(to)
      if (kind === 'drain' && to === 'r1' && wrong === 'lost') r1.next = next - 1
      if (kind === 'drain' && wrong === 'inFlight') r1.uncommitted = 1
      return true
    }
    const ended = wrong === 'lost' ? { ok: false, message: 'r1 has lost data' } : { ok: true }
    expect(handOver(net, 'r2')).toMatchObject(ended)
    expect([...sealed]).toEqual(['r1', 'r2', 'r3'])
    net.runUntil(() => net.main!.epoch > 1, 5_000, 'the next epoch')
    expect(net.main!.start).toBe(next)
  }
})

it('a primary that may not lead is sealed with the others', () => {
  const net = running()
  net.replicas.get('r1')!.claimedBefore = 1
  const received = listen(net, 'seal')
  expect(handOver(net, 'r2')).toMatchObject({ ok: true })
  expect(received).toContain('seal r3')
})

it('a failover drains nobody', () => {
  const net = running()
  const received = listen(net, 'drain', 'announce')
  net.crash('r1')
  net.runUntil(() => net.main!.epoch === 2, 5_000)
  expect(received).toEqual([])
})

it('a drain that does not end times out', () => {
  const net = running()
  net.replicas.get('r1')!.drains = false
  const at = net.now
  expect(handOver(net, 'r2')).toMatchObject({ ok: true, epoch: 2 })
  expect(net.now - at).toBeGreaterThan(DEFAULT_PARAMS.failMs / 2)
  expect(net.now - at).toBeLessThan(DEFAULT_PARAMS.failMs)
})

it('a drain does not wait long for a silent next primary', () => {
  const net = running()
  net.replicas.get('r2')!.drains = false
  const at = net.now
  expect(handOver(net, 'r2')).toMatchObject({ ok: true })
  expect(net.now - at).toBeLessThan(DEFAULT_PARAMS.failMs / 2)
})

it('the primary admits writes again if the attempt is abandoned after the drain', () => {
  const net = running()
  const [r1, r2] = [net.replicas.get('r1')!, net.replicas.get('r2')!]
  r2.catchUp = 'mute'
  expect(handOver(net, 'r2')).toMatchObject({ ok: false })
  expect(r1.resumed).toBe(1)
  expect(r2.resumed).toBe(1)
})

it('a member that shuts down is removed before it falls silent', () => {
  const net = running()
  const r1 = net.replicas.get('r1')!
  r1.leaving = true
  const at = net.now
  net.runUntil(() => r1.mayLeave, 5_000, 'leave')
  expect(net.now - at).toBeLessThan(DEFAULT_PARAMS.failMs)
  expect(net.main).toMatchObject({ members: ['r2', 'r3'], wanted: 3 })
  expect(net.main!.history.at(-1)).toMatchObject({ cause: 'leave', detail: 'r1 goes down' })
  // It is not taken back before it has started again.
  net.runFor(2_000)
  expect(net.main!.members).toEqual(['r2', 'r3'])
  net.crash('r1')
  net.restart('r1')
  net.untilActive(['r2', 'r3', 'r1'])
})

it('a member that the group cannot do without may exit at once', () => {
  const net = running({ replicas: 2, wanted: 2 })
  const r1 = net.replicas.get('r1')!
  r1.leaving = true
  net.runUntil(() => r1.mayLeave, 2_000, 'leave')
  expect(net.main!.epoch).toBe(1)
})

it('members that all shut down together may exit', () => {
  const net = running()
  const all = [...net.replicas.values()]
  for (const r of all) r.leaving = true
  net.runUntil(() => all.every((r) => r.mayLeave), 2_000, 'leave')
})

it('a shutdown interrupts a request in preparation, which is carried out afterwards', () => {
  const net = running({ replicas: 4 })
  const { members } = net.main!
  const [spare] = [...net.replicas.keys()].filter((id) => !members.includes(id))
  net.replicas.get(spare!)!.catchUp = 'fullForEver'
  net.after(300, () => (net.replicas.get('r1')!.leaving = true))
  net.after(2_000, () => (net.replicas.get(spare!)!.catchUp = 'delta'))
  expect(net.reconfigure([spare!, 'r2', 'r3'])).toMatchObject({ ok: true })
  expect(net.main!.history.map((h) => h.cause).slice(0, 2)).toEqual(['bootstrap', 'leave'])
})

it('a server that shuts down is not made a member', () => {
  const net = running({ replicas: 2, wanted: 2 })
  net.replicas.get('r2')!.leaving = true
  net.runFor(400)
  expect(handOver(net, 'r2')).toMatchObject({ ok: false, message: expect.stringContaining('is going down') })
})

it('no spare takes the place of a member that has just shut down', () => {
  const net = running({ replicas: 4 })
  const [gone, ...stay] = net.main!.members
  const replica = net.replicas.get(gone!)!
  replica.leaving = true
  net.runUntil(() => replica.mayLeave, 5_000, 'leave')
  net.crash(gone!)
  net.runFor(RETURN_MS / 2)
  expect(net.main!.members).toEqual(stay)
  net.restart(gone!)
  net.untilActive([...stay, gone!])
})

it('a member that does not come back is replaced by a spare', () => {
  const net = running({ replicas: 4 })
  const [gone, ...stay] = net.main!.members
  const spare = [...net.replicas.keys()].find((id) => !net.main!.members.includes(id))!
  const replica = net.replicas.get(gone!)!
  replica.leaving = true
  net.runUntil(() => replica.mayLeave, 5_000, 'leave')
  net.crash(gone!)
  net.runFor(RETURN_MS + DEFAULT_PARAMS.failMs)
  expect(net.main!.members).toEqual([...stay, spare])
})

it('the place of a member that stays silent is not kept', () => {
  const net = running({ replicas: 4 })
  const [gone, ...stay] = net.main!.members
  const spare = [...net.replicas.keys()].find((id) => !net.main!.members.includes(id))!
  net.crash(gone!)
  net.runFor(RETURN_MS / 2)
  expect(net.main!.members).toEqual([...stay, spare])
})

it('a new leader lets a member exit only after an epoch without it', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const net = running({ seed })
    const backup = net.main!.members[1]!
    const replica = net.replicas.get(backup)!
    net.crash(net.leader!.id)
    replica.leaving = true
    net.runUntil(() => replica.mayLeave, 10_000, 'leave')
    // The new leader heard of it before it had heard of the others.
    expect(net.main!.members).not.toContain(backup)
  }
})

it('a member that shuts down relinquishes its lease during ENTER', () => {
  const net = running()
  const received = listen(net, 'enter', 'relinquish', 'relinquished', 'enterReply')
  net.replicas.get('r2')!.leaving = true
  net.runUntil(() => net.main!.epoch === 2, 5_000, 'leave')
  expect(received.indexOf('relinquish r2')).toBeGreaterThan(-1)
  expect(received.indexOf('relinquish r2')).toBeLessThan(received.findIndex((what) => what.startsWith('enterReply')))
})

it('a replaced member keeps its lease until all have entered', () => {
  const net = running({ replicas: 4 })
  const { members } = net.main!
  const spare = [...net.replicas.keys()].find((id) => !members.includes(id))!
  const received = listen(net, 'relinquish', 'enterReply')
  expect(net.reconfigure([members[0]!, members[1]!, spare])).toMatchObject({ ok: true })
  expect(received.indexOf(`relinquish ${members[2]}`)).toBeGreaterThan(
    received.findIndex((what) => what.startsWith('enterReply')),
  )
})
