// SEAL's choice of a source (PROTOCOL 2.3), and the acceptor's order between disk and answer,
// without a network.
import { ConfigNode } from '@coppice/configsvc'
import { DEFAULT_ELECTION, DEFAULT_PARAMS } from '@coppice/protocol'
import type { ConfigState, Lineage, NodeId, Report } from '@coppice/protocol'
import { describe, expect, it } from 'vitest'
import type { AttemptEnv, AttemptInput } from '../../../../packages/configsvc/src/core/attempt/attempt.ts'
import { seal, type SealReply } from '../../../../packages/configsvc/src/core/attempt/seal.ts'
import { Detector } from '../../../../packages/configsvc/src/core/liveness/detector.ts'
import { OwnHealth } from '../../../../packages/configsvc/src/core/liveness/own-health.ts'
import { genesisState } from '../../../../packages/configsvc/src/core/register/formation.ts'
import { Leases } from '../../../../packages/configsvc/src/core/liveness/leases.ts'
import { Outbox } from '../../../../packages/configsvc/src/core/outbox.ts'
import { Pauses } from '../../../../packages/configsvc/src/core/liveness/pauses.ts'
import { Network } from '../../support/network.ts'

const prev: ConfigState = {
  ...genesisState('main', 'cluster', [], 3, DEFAULT_PARAMS),
  epoch: 4,
  members: ['r1', 'r2', 'r3'],
}

function answer(nextIndex: number, more: Partial<SealReply> = {}): SealReply {
  const lineage = (more.lineage ?? [
    [0, 0],
    [4, 1],
  ]) as [number, number][]
  return {
    kind: 'sealReply',
    group: 'main',
    epoch: 5,
    ok: true,
    reason: '',
    ownEpoch: 4,
    sealedFor: 5,
    nextIndex,
    base: 1,
    commitIndex: 1,
    digest: 'd',
    ...more,
    lineage,
  }
}

/** Runs SEAL over the answers, all at once; then time passes until it ends. */
function run(
  answers: Record<NodeId, SealReply>,
  reports: readonly Partial<Report>[] = [],
  next: readonly NodeId[] = prev.members,
  prepareDetector: (detector: Detector) => void = () => undefined,
): { result: unknown; lost: NodeId[]; tookMs: number } {
  const detector = new Detector({ now: 0, chosen: prev, health: new OwnHealth(), isUndialable: () => false })
  for (const r of reports) {
    const server = { id: 'r1', storeId: 's', address: 'a:1', ...r.server }
    detector.onReport(0, { epoch: 4, durableIndex: 0, commitIndex: 0, ...r, server } as Report, prev)
  }
  prepareDetector(detector)
  let now = 0
  const lost: NodeId[] = []
  const env: AttemptEnv = {
    get now() {
      return now
    },
    ballot: { round: 1, node: 'c1' },
    failures: 0,
    detector,
    leases: new Leases(0),
    pauses: new Pauses(),
    out: new Outbox('c1'),
    stage: () => undefined,
    interrupted: () => undefined,
    lostData: (id) => lost.push(id),
  }
  const steps = seal(env, prev, 5, next)
  let state = steps.next()
  const give = (input: AttemptInput): void => {
    if (state.done !== true) state = steps.next(input)
  }
  for (const [from, message] of Object.entries(answers)) give({ kind: 'message', from, message })
  while (state.done !== true) {
    now += 10
    give({ kind: 'time' })
  }
  return { result: state.value, lost, tookMs: now }
}

describe('seal', () => {
  it('a member that was told to truncate its log has not lost data', () => {
    const reported = [{ server: { id: 'r2', storeId: 's', address: 'a:1' }, durableIndex: 9 }]
    const answers = { r1: answer(7), r2: answer(7), r3: answer(7) }
    expect(run(answers, reported).lost).toEqual(['r2'])
    const received = run(answers, reported, prev.members, (detector) => detector.mayCut(4, 'r2', 7))
    expect(received.lost).toEqual([])
    expect(received.result).toMatchObject({ kind: 'sealed', fit: ['r1', 'r2', 'r3'] })
    // Below where it was told to cut, what it reported still counts, and so does what it was told
    // of another epoch.
    expect(run({ ...answers, r2: answer(6) }, reported, prev.members, (d) => d.mayCut(4, 'r2', 7)).lost).toEqual(['r2'])
    expect(run(answers, reported, prev.members, (d) => d.mayCut(3, 'r2', 7)).lost).toEqual(['r2'])
  })

  it('the longest log is the source, and equally long ones supply entries too', () => {
    const { result } = run({ r1: answer(7), r2: answer(9, { base: 3 }), r3: answer(9) })
    expect(result).toMatchObject({
      kind: 'sealed',
      source: 'r2',
      shippers: [
        { id: 'r2', base: 3 },
        { id: 'r3', base: 1 },
      ],
      fit: ['r2', 'r3', 'r1'],
      unfit: [],
    })
  })

  it('a log of a later epoch is preferred to a longer one', () => {
    const later: Lineage = [
      [0, 0],
      [4, 1],
      [5, 6],
    ]
    const { result } = run({ r1: answer(9), r2: answer(6, { lineage: later as [number, number][] }), r3: answer(9) })
    expect(result).toMatchObject({ source: 'r2', shippers: [{ id: 'r2' }] })
  })

  it('one answer is enough after the wait for SEAL', () => {
    expect(run({ r3: answer(2) }).result).toMatchObject({ source: 'r3', fit: ['r3'] })
  })

  it('a member of the next epoch is waited for longer', () => {
    expect(run({ r3: answer(2) }, [], ['r3']).tookMs).toBe(DEFAULT_PARAMS.sealWaitMs)
    expect(run({ r3: answer(2) }, [], ['r2', 'r3']).tookMs).toBe(DEFAULT_PARAMS.failMs)
    expect(run({ r1: answer(2), r2: answer(2), r3: answer(2) }).tookMs).toBe(0)
  })

  it('an attempt without any answer to SEAL is abandoned', () => {
    expect(run({}).result).toMatchObject({
      kind: 'abandoned',
      reason: 'no member of epoch 4 could be sealed (no answer)',
    })
  })

  it('a member that has forgotten its epoch is no source, even if it is alone', () => {
    const { result, lost } = run({ r1: answer(99, { ownEpoch: 3 }) })
    expect(result).toMatchObject({ kind: 'abandoned' })
    expect(lost).toEqual(['r1'])
  })

  it('a log that ends below its reported durable index is never a source', () => {
    const { result, lost } = run({ r1: answer(7) }, [{ durableIndex: 8 }])
    expect(result).toMatchObject({
      kind: 'abandoned',
      reason: 'no member of epoch 4 could be sealed (r1: has lost data)',
    })
    expect(lost).toEqual(['r1'])
  })

  it('a log that ends below a reported commit index is never a source', () => {
    const server = { id: 'r2', storeId: 's', address: 'a:2' }
    expect(run({ r1: answer(7) }, [{ server, commitIndex: 8 }]).result).toMatchObject({ kind: 'abandoned' })
  })

  it('a log that ends below the commit index of another answer is unfit', () => {
    const { result, lost } = run({ r1: answer(9, { commitIndex: 9 }), r2: answer(8), r3: answer(9) })
    expect(result).toMatchObject({ source: 'r1', fit: ['r1', 'r3'], unfit: ['r2'] })
    expect(lost).toEqual(['r2'])
  })

  it('a later attempt ends the current one', () => {
    const refusal = answer(9, { ok: false, reason: 'later', sealedFor: 6 })
    expect(run({ r1: answer(9), r2: refusal }).result).toMatchObject({
      kind: 'abandoned',
      reason: 'r2 is already sealed for a later epoch',
    })
  })
})

describe('ConfigNode', () => {
  it('a promise is sent only when it is durable', () => {
    const peers = ['c1', 'c2', 'c3'].map((id) => ({ id, address: `${id}:1` }))
    const node = new ConfigNode(
      {
        id: 'c1',
        address: 'c1:1',
        peers,
        election: DEFAULT_ELECTION,
        wanted: 3,
        params: DEFAULT_PARAMS,
        newClusterId: 'x',
        pid: 1,
        startedAt: 0,
        version: 't',
        seed: 1,
      },
      { storeId: 's1', promised: { round: 0, node: '' }, accepted: [] },
      0,
    )
    const from = { id: 'c2', storeId: 's2', version: 3 }
    const ballot = { round: 1, node: 'c2' }
    const prepare = { kind: 'message', from, message: { kind: 'prepare', ballot, standing: null } } as const
    const first = node.step(1, prepare).filter((e) => e.kind !== 'address')
    expect(first).toEqual([{ kind: 'write', token: 1, writes: [{ kind: 'promised', ballot }] }])
    // A duplicate needs no write of its own, but must not overtake the first one's.
    expect(node.step(2, prepare)).toEqual([])
    const promise = { kind: 'promise', ballot, formed: false, address: 'c1:1', accepted: [] }
    const send = { kind: 'send', to: 'c2', message: promise }
    expect(node.step(3, { kind: 'written', token: 1 })).toEqual([send, send])
    expect(() => node.step(4, { kind: 'written', token: 3 })).toThrow('writes become durable in their order')
  })

  it('a sole survivor that has forgotten its epoch starts no new one', () => {
    const net = new Network({ replicas: 3, params: { minReplicas: 1 } })
    net.runUntil(() => net.main?.epoch === 1 && net.write(), 10_000, 'epoch 1')
    for (let i = 0; i < 50; i++) net.write()
    net.runFor(500)
    for (const id of ['r1', 'r2', 'r3']) net.crash(id)
    const r3 = net.replicas.get('r3')!
    r3.next = 5
    net.restart('r3')
    net.runFor(5_000)
    expect(net.main!.epoch).toBe(1)
    net.restart('r2')
    net.runUntil(() => net.main!.epoch > 1, 5_000, 'an epoch from r2')
    expect(net.main!.start).toBe(net.committed)
  })
})
