import { describe, expect, it } from 'vitest'
import type { NodeId } from '@coppice/protocol'
import { Network } from '../../support/network.ts'
import type { NetworkOptions } from '../../support/network.ts'

const THREE = ['r1', 'r2', 'r3']

function running(options: NetworkOptions = {}): Network {
  const net = new Network({ replicas: 4, ...options })
  net.runUntil(
    () => net.main?.epoch === 1 && net.main.members.every((id) => net.replicas.get(id)!.leaseValid()),
    10_000,
    'epoch 1',
  )
  return net
}

function keepWriting(net: Network): void {
  const again = (): void => {
    net.write()
    net.after(7, again)
  }
  again()
}

function active(net: Network): boolean {
  return net.main!.members.every((id) => net.replicas.get(id)!.serves(net.main!.epoch))
}

describe('bootstrap', () => {
  it.each([
    [['r1'], '1 server registered'],
    [['r1', 'r2'], '2 servers registered'],
  ])('the first epoch of %j is described as "%s"', (ids, detail) => {
    const net = new Network({ replicas: ids.length, wanted: ids.length })
    net.untilActive(ids)
    expect(net.main!.history[0]).toMatchObject({ detail })
  })

  it('the first epoch starts once the wanted number of servers has registered', () => {
    const net = running()
    expect(net.main).toMatchObject({ epoch: 1, start: 1, wanted: 3 })
    expect(net.main!.history.map((h) => [h.epoch, h.cause])).toEqual([[1, 'bootstrap']])
    expect(net.write()).toBe(true)
  })

  it('a new group with too few servers waits, and says so', () => {
    const net = new Network({ replicas: 2 })
    net.runFor(5_000)
    expect(net.main!.epoch).toBe(0)
    net.ask(net.leader!.id, 1, { kind: 'status', requestId: 1 })
    const answer = net.replies.at(-1)!.message
    expect(answer.kind === 'statusAnswer' && answer.status.note).toBe(
      'group main waits for 3 servers to register: 2 so far (r1, r2)',
    )
    net.addReplica('r3')
    net.untilActive(THREE)
  })

  it('the replicas of a second group start that group', () => {
    const net = running()
    for (const id of ['x1', 'x2', 'x3']) net.addReplica(id, 'other')
    net.runUntil(() => net.newestByGroup.get('other')?.epoch === 1, 5_000, 'group other')
    expect(net.newestByGroup.get('other')).toMatchObject({
      members: ['x1', 'x2', 'x3'],
      clusterId: net.main!.clusterId,
    })
  })
})

describe('failover', () => {
  it('a killed primary is replaced shortly after the failure timeout', () => {
    const net = running()
    keepWriting(net)
    net.runFor(1_000)
    const [primary, ...others] = net.main!.members
    net.crash(primary!)
    const at = net.now
    net.runUntil(() => net.main!.epoch === 2 && active(net), 3_000, 'epoch 2')
    expect(net.now - at).toBeLessThan(1_300)
    expect(net.main!.members).toEqual(others)
    // The spare joins by a second, prepared attempt.
    net.runUntil(() => net.main!.members.length === 3 && active(net), 3_000, 'the spare joins')
    expect(net.main!.history.at(-1)).toMatchObject({ cause: 'restore', detail: 'r4 joins' })
    expect(net.replicas.get('r4')!.learned).toBe(true)
  })

  it('a killed replica returns as a member if there is no spare', () => {
    const net = running({ replicas: 3 })
    net.crash('r2')
    net.untilActive(['r1', 'r3'], 3_000)
    net.restart('r2')
    net.untilActive(['r1', 'r3', 'r2'], 3_000)
  })

  it('a spare that has waited long joins and stays', () => {
    const net = running()
    net.runFor(5_000)
    net.crash('r2')
    net.untilActive(['r1', 'r3', 'r4'], 3_000)
    const { epoch } = net.main!
    net.runFor(5_000)
    expect(net.main!.epoch).toBe(epoch)
  })

  it('a restarted group keeps its members, and copies nothing', () => {
    const net = running({ replicas: 3 })
    keepWriting(net)
    net.runFor(500)
    for (const id of THREE) net.crash(id)
    for (const id of THREE) net.restart(id)
    net.runUntil(() => net.main!.epoch === 2 && active(net), 3_000, 'epoch 2')
    expect(net.main!.members).toEqual(THREE)
    expect(net.main!.history.at(-1)!.catchUp.every((c) => c.how === 'none')).toBe(true)
    expect(net.main!.history.at(-1)!.detail).toContain('restarted as primary')
  })

  it('a cluster whose servers all restart goes on by itself', () => {
    const net = running({ replicas: 3 })
    keepWriting(net)
    net.runFor(500)
    const all = [...net.configs.keys(), ...THREE]
    for (const id of all) net.crash(id)
    net.runFor(100)
    for (const id of all) net.restart(id)
    net.runUntil(() => net.main!.epoch >= 2 && active(net), 8_000, 'an epoch')
    expect(net.main!.members).toEqual(THREE)
  })

  it('a group with too few members says so, and goes on when they return', () => {
    const net = running({ replicas: 3 })
    net.crash('r2')
    net.crash('r3')
    net.runUntil(() => net.eventsNamed('tooFewServers').length > 0, 3_000, 'tooFewServers')
    net.ask(net.leader!.id, 1, { kind: 'status', requestId: 1 })
    const answer = net.replies.at(-1)!.message
    expect(answer.kind === 'statusAnswer' && answer.status.note).toMatch(
      /stopped: only r1 is healthy, but 2 of its members are needed/,
    )
    expect(net.main!.epoch).toBe(1)
    net.runFor(3_000)
    net.restart('r2')
    net.restart('r3')
    net.runUntil(() => net.main!.epoch > 1 && active(net) && net.main!.members.length === 3, 5_000, 'all three again')
    expect(net.eventsNamed('tooFewServers')).toHaveLength(1)
  })

  it('with too few members, a spare copies the state of the last one', () => {
    const net = running()
    keepWriting(net)
    net.runFor(500)
    net.crash('r1')
    net.crash('r2')
    net.untilActive(['r3', 'r4'], 8_000)
    expect(net.main!.start).toBeGreaterThanOrEqual(net.committed)
    expect(net.main!.history.at(-1)).toMatchObject({
      cause: 'failover',
      detail: expect.stringContaining('r1 is silent'),
    })
    net.restart('r1')
    net.untilActive(['r3', 'r4', 'r1'], 4_000)
  })

  it('members that return while a spare copies are not kept waiting', () => {
    const net = running()
    net.replicas.get('r4')!.catchUp = 'fullForEver'
    net.crash('r2')
    net.crash('r3')
    net.runUntil(() => net.eventsNamed('attemptBegun').some(({ next }) => String(next) === 'r1,r4'), 8_000, 'a copy')
    net.runFor(2_000)
    expect(net.main!.epoch).toBe(1)
    net.restart('r2')
    net.untilActive(['r1', 'r2'], 3_000)
  })

  it('after a second shortage, the members again get time to return', () => {
    const net = running()
    const away = (): void => ['r2', 'r3'].forEach((id) => net.isolate(id))
    away()
    net.runUntil(() => net.eventsNamed('tooFewServers').length > 0, 3_000, 'tooFewServers')
    net.heal()
    net.runFor(10_000)
    away()
    net.runFor(3_000)
    expect(net.eventsNamed('attemptBegun').some(({ next }) => String(next).includes('r4'))).toBe(false)
    net.untilActive(['r1', 'r4'], 6_000)
  })

  it('a wiped replica never stands in for the lost one', () => {
    const net = running({ replicas: 3 })
    keepWriting(net)
    net.runFor(300)
    const r2 = net.replicas.get('r2')!
    net.crash('r2')
    Object.assign(r2, {
      storeId: 'wiped',
      epoch: 0,
      next: 1,
      sealedFor: 0,
      lineage: [[0, 0]],
      claim: 0,
      checkpointId: '',
    })
    net.restart('r2')
    // It is replaced first; then it may join as the new server it is.
    net.untilActive(['r1', 'r3'], 4_000)
    net.untilActive(['r1', 'r3', 'r2'], 4_000)
    expect(net.main!.servers.find((s) => s.id === 'r2')!.storeId).toBe('wiped')
  })

  it('a member that has forgotten its epoch is never a source', () => {
    const net = running({ replicas: 3 })
    keepWriting(net)
    net.runFor(500)
    const r3 = net.replicas.get('r3')!
    // An old copy of the disk under the same storeId: it lost operations it had acknowledged.
    net.crash('r1')
    net.crash('r3')
    r3.next = 2
    net.restart('r3')
    net.runUntil(() => net.main!.epoch > 1 || net.eventsNamed('tooFewServers').length > 0, 5_000, 'something')
    net.runFor(3_000)
    expect(net.eventsNamed('attemptAbandoned').some((f) => String(f['reason']).includes('r3 has lost data'))).toBe(true)
    expect(net.main!.epoch).toBe(1)
    net.restart('r1')
    net.runUntil(() => net.main!.epoch > 1 && active(net), 8_000, 'an epoch from r1 or r2')
    expect(net.main!.start).toBeGreaterThanOrEqual(net.committed)
  })

  it('one of two members that has lost entries is rebuilt from the other', () => {
    const net = running({ replicas: 3 })
    net.crash('r1')
    net.untilActive(['r2', 'r3'], 4_000)
    for (let i = 0; i < 5; i++) expect(net.write()).toBe(true)
    net.runFor(500)
    const { committed } = net
    const { epoch } = net.main!
    net.crash('r3')
    net.replicas.get('r3')!.next = 2
    net.restart('r3')
    net.runUntil(() => net.main!.epoch > epoch, 10_000, 'a new epoch')
    expect(net.eventsNamed('tooFewServers').at(-1)!['note']).toContain('until r3, which has lost data, has copied')
    expect(net.main!.members).toEqual(['r2', 'r3'])
    expect(net.main!.start).toBeGreaterThanOrEqual(committed)
  })

  it('a member that reports a stuck fsync is replaced', () => {
    const net = running()
    net.replicas.get('r1')!.trouble = { kind: 'fsync', sinceMs: 1_100, waitingFor: ['r1'] }
    net.untilActive(['r2', 'r3', 'r4'], 4_000)
    expect(net.main!.history[1]!.detail).toContain('r1 has a stuck fsync')
  })

  it('a member that withholds acknowledgements is replaced', () => {
    const net = running()
    const r1 = net.replicas.get('r1')!
    r1.trouble = { kind: 'uncommitted', sinceMs: 1_100, waitingFor: ['r3'] }
    net.runUntil(() => net.main!.epoch === 2, 3_000, 'epoch 2')
    r1.trouble = undefined
    net.untilActive(['r1', 'r2', 'r4'], 4_000)
  })

  it('a primary that waits for every backup is itself replaced', () => {
    const net = running()
    net.replicas.get('r1')!.trouble = { kind: 'uncommitted', sinceMs: 1_100, waitingFor: ['r2', 'r3'] }
    net.runUntil(() => net.main!.epoch === 2, 3_000, 'epoch 2')
    expect(net.main!.members).toEqual(['r2', 'r3'])
  })

  it('a failover leaves out a member that needs a full copy', () => {
    const net = running({ replicas: 3 })
    net.replicas.get('r3')!.catchUp = 'fullForEver'
    net.crash('r1')
    net.restart('r1') // cannotLead
    net.runUntil(() => net.main!.epoch > 1 && active(net), 4_000, 'an epoch')
    expect(net.main!.members).toEqual(['r1', 'r2'])
    net.replicas.get('r3')!.catchUp = 'delta'
    net.untilActive(['r1', 'r2', 'r3'], 4_000)
  })

  it('a failover leaves out a member that ignores ENTER', () => {
    const net = running({ replicas: 3 })
    net.replicas.get('r3')!.catchUp = 'mute'
    net.crash('r1')
    net.restart('r1')
    net.runUntil(() => net.main!.epoch > 1 && active(net), 4_000, 'an epoch')
    expect(net.main!.members).toEqual(['r1', 'r2'])
  })

  it('a failover waits for the lease of a paused primary', () => {
    const net = running({ skew: true, seed: 11 })
    keepWriting(net)
    net.runFor(400)
    // Cut off from the leader only after a fresh lease; reads could go on at it until the lease
    // ends. The network checks I4.
    net.runUntil(() => net.replicas.get('r1')!.leaseValid(), 1_000, 'a lease')
    net.isolate('r1')
    net.runUntil(() => net.main!.epoch === 2 && net.main!.members.length === 2, 4_000, 'epoch 2')
    expect(net.replicas.get('r1')!.leaseValid()).toBe(false)
  })
})

describe('operator', () => {
  it('an operator replaces all members at once', () => {
    const net = running({ replicas: 6 })
    keepWriting(net)
    net.runFor(300)
    const result = net.reconfigure(['r6', 'r5', 'r4'])
    expect(result).toMatchObject({ ok: true, message: 'epoch 2: r6, r5, r4', epoch: 2 })
    expect(net.main).toMatchObject({ members: ['r6', 'r5', 'r4'], wanted: 3 })
    expect(['r4', 'r5', 'r6'].every((id) => net.replicas.get(id)!.learned)).toBe(true)
    net.runFor(3_000)
    expect(net.main!.epoch).toBe(2)
  })

  it('a group that an operator has shrunk does not grow back', () => {
    const net = running()
    expect(net.reconfigure(['r2', 'r1']).ok).toBe(true)
    net.runFor(3_000)
    expect(net.main).toMatchObject({ members: ['r2', 'r1'], wanted: 2, epoch: 2 })
  })

  it('adding members raises the wanted number', () => {
    const net = running()
    expect(net.reconfigure(['r1', 'r2', 'r3', 'r4']).ok).toBe(true)
    expect(net.main).toMatchObject({ wanted: 4, epoch: 2 })
  })

  it.each([
    [[], 'no server is named; name at least one'],
    [['r1', 'r2', 'r1'], 'server r1 is named twice'],
    [['r1', 'r9'], 'unknown server r9 in group main; registered servers: r1, r2, r3, r4'],
  ])('a change to %j is refused with its reason', (to: NodeId[], message: string) => {
    const net = running()
    const version = net.main!.version
    expect(net.reconfigure(to, 'bad')).toEqual({ requestId: 'bad', ok: false, message, epoch: 1 })
    expect(net.main!.version).toBe(version)
  })

  it('a change to a dead server is refused', () => {
    const net = running()
    net.crash('r4')
    net.runFor(1_500)
    expect(net.reconfigure(['r1', 'r4'])).toMatchObject({
      ok: false,
      message: 'server r4 is not answering, so it cannot become a member',
    })
    expect(net.main!.epoch).toBe(1)
  })

  it.each([0, 40, 80, 120, 160, 200])('a member with a new store is added %i ms after its removal', (delayMs) => {
    const net = running({ replicas: 3 })
    const r3 = net.replicas.get('r3')!
    Object.assign(r3, { storeId: 'empty', epoch: 0, activated: false, lease: undefined })
    net.untilActive(['r1', 'r2'])
    net.runFor(delayMs)
    expect(net.reconfigure(['r1', 'r2', 'r3'])).toMatchObject({ ok: true })
    expect(net.main!.servers).toContainEqual(expect.objectContaining({ id: 'r3', storeId: 'empty' }))
  })

  it('a member with a new store is rejected if it stops before it registers', () => {
    const net = running({ replicas: 3 })
    const r3 = net.replicas.get('r3')!
    Object.assign(r3, { storeId: 'empty', epoch: 0, activated: false, lease: undefined })
    net.untilActive(['r1', 'r2'])
    r3.up = false
    expect(net.reconfigure(['r1', 'r2', 'r3'])).toMatchObject({
      ok: false,
      message: 'server r3 is not answering, so it cannot become a member',
    })
  })

  it('a repeated request is carried out once', () => {
    const net = running()
    const first = net.reconfigure(['r2', 'r3', 'r1'], 'once')
    net.reconfigure(['r3', 'r2', 'r1'], 'other')
    expect(net.reconfigure(['r2', 'r3', 'r1'], 'once')).toEqual(first)
    // The answer may come from the list of replies; ask a fresh leader too.
    const old = net.leader!.id
    net.crash(old)
    net.runUntil(() => net.leader !== undefined, 5_000, 'a leader')
    net.replies.length = 0
    expect(net.reconfigure(['r2', 'r3', 'r1'], 'once')).toEqual(first)
    expect(net.main!.members).toEqual(['r3', 'r2', 'r1'])
  })

  it('a change to the same members changes nothing', () => {
    const net = running()
    expect(net.reconfigure(net.main!.members)).toMatchObject({ ok: true, epoch: 1 })
    expect(net.main!.epoch).toBe(1)
  })

  it('a learner that dies fails the request, and stops nothing', () => {
    const net = running()
    net.replicas.get('r4')!.catchUp = 'fullForEver'
    keepWriting(net)
    net.after(500, () => net.crash('r4'))
    const committed = net.committed
    expect(net.reconfigure(['r4', 'r2', 'r3'])).toMatchObject({
      ok: false,
      message: 'server r4 stopped responding while it copied the state',
    })
    expect(net.main!.epoch).toBe(1)
    expect(net.committed).toBeGreaterThan(committed + 100)
  })

  it('a learner that is close behind steady writes is ready', () => {
    const net = running()
    keepWriting(net)
    net.runFor(500)
    net.replicas.get('r4')!.learnsTo = () => net.committed - 5
    expect(net.reconfigure(['r4', 'r2', 'r3'], 'close', 3_000)).toMatchObject({ ok: true, epoch: 2 })
  })

  it('a learner that stops gaining but is not far behind is ready', () => {
    const net = running()
    keepWriting(net)
    net.runFor(2_000)
    // About 1,400 ms of writes, one each 7 ms.
    net.replicas.get('r4')!.learnsTo = () => net.committed - 200
    expect(net.reconfigure(['r4', 'r2', 'r3'], 'behind', 10_000)).toMatchObject({ ok: true, epoch: 2 })
  })

  it('a learner that is slower than the writes fails the request, and stops nothing', () => {
    const net = running()
    keepWriting(net)
    net.runFor(7_000)
    let next = 1
    net.replicas.get('r4')!.learnsTo = () => (next += 13)
    const result = net.reconfigure(['r4', 'r2', 'r3'], 'slow', 1_000_000)
    expect(result.ok).toBe(false)
    expect(result.message).toMatch(/^server r4 cannot catch up with the writes of group main: it stays \d+ ms behind$/)
    expect(net.main!.epoch).toBe(1)
  })

  it('a learner whose log ends in another history does not count as close', () => {
    const net = running()
    keepWriting(net)
    net.runFor(1_000)
    const r4 = net.replicas.get('r4')!
    r4.next = 10_000
    r4.catchUp = 'fullForEver'
    net.after(2_000, () => (r4.next = 1))
    net.after(3_000, () => (r4.learnsTo = () => net.committed))
    expect(net.reconfigure(['r4', 'r2', 'r3'], 'other')).toMatchObject({ ok: false })
    // It said that it was near only when it was, and then it could not enter.
    expect(net.eventsNamed('attemptStep').map(({ step }) => step)).toContain('enter')
    expect(net.now).toBeGreaterThan(4_000)
  })

  it('a ready learner keeps copying while another catches up', () => {
    const net = running({ replicas: 5 })
    keepWriting(net)
    const [r4, r5] = [net.replicas.get('r4')!, net.replicas.get('r5')!]
    r5.catchUp = 'fullForEver'
    net.after(2_000, () => (r5.catchUp = 'delta'))
    expect(net.reconfigure(['r4', 'r5', 'r3'])).toMatchObject({ ok: true })
    expect(r4.learnings).toBeGreaterThan(15)
  })

  it('a leader that steps down while proposing a result redirects the waiting clients', () => {
    const net = running()
    const { id } = net.leader!
    for (const other of net.configs.keys()) if (other !== id) net.cut.add(`${id}>${other}`)
    const request = { kind: 'admin', requestId: 7, adminId: 'same', group: 'main', to: net.main!.members } as const
    net.ask(id, 1, request)
    net.runUntil(() => net.replies.length > 0, 5_000, 'an answer')
    expect(net.replies).toMatchObject([{ connection: 1, message: { kind: 'adminAnswer', requestId: 7, result: null } }])
    net.heal()
    expect(net.reconfigure([...request.to], 'same')).toMatchObject({ ok: true })
  })

  it('a request that is repeated while its result is proposed is not carried out again', () => {
    const net = running()
    const { id } = net.leader!
    const { members } = net.main!
    const request = { kind: 'admin', requestId: 1, adminId: 'twice', group: 'main', to: members } as const
    net.ask(id, 1, request)
    net.ask(id, 2, request)
    net.runUntil(() => net.replies.length === 2, 5_000, 'two answers')
    expect(net.replies.map(({ connection }) => connection).sort()).toEqual([1, 2])
    expect(net.eventsNamed('adminAnswered')).toHaveLength(1)
  })

  it('a failover interrupts a request in preparation, which is carried out afterwards', () => {
    const net = running()
    const r4 = net.replicas.get('r4')!
    r4.catchUp = 'fullForEver'
    net.after(200, () => net.crash('r1'))
    net.after(2_500, () => (r4.catchUp = 'delta'))
    expect(net.reconfigure(['r4', 'r2', 'r3'])).toMatchObject({ ok: true })
    expect(net.main!.history.map((h) => h.cause)).toEqual(['bootstrap', 'failover', 'operator'])
  })

  it('an operator can resume a group that cannot go on by itself', () => {
    const net = running()
    keepWriting(net)
    net.runFor(200)
    net.crash('r2')
    net.crash('r3')
    net.runUntil(() => net.eventsNamed('tooFewServers').length > 0, 3_000, 'tooFewServers')
    expect(net.reconfigure(['r1', 'r4'])).toMatchObject({ ok: true })
    expect(net.main).toMatchObject({ members: ['r1', 'r4'], wanted: 2 })
  })
})
