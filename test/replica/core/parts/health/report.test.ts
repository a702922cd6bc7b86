// What a quiescent replica tells its config servers (PROTOCOL 2).
import { NEW_GROUP_PARAMS } from '@coppice/protocol'
import { expect, test } from 'vitest'
import { Reporter } from '../../../../../packages/replica/src/core/parts/health/report.ts'
import { fakeServices } from '../../../support/fake-services.ts'

const configServers = ['c1', 'c2', 'c3'].map((id) => ({ id }))
const meta = { group: 'g', storeId: 's', epoch: 1, checkpointId: 'x', sealedFor: 0, claim: 0, lineage: [[0, 0]] }

/** A reporter of a replica in which nothing happens, and to whom it reports. */
function quiescentReplica() {
  const recipients: string[] = []
  const shared = {
    now: 0,
    resting: true,
    quiescent: true,
    activated: true,
    commitIndex: 1,
    meta,
    epochAt: () => 0,
    params: NEW_GROUP_PARAMS,
    configuration: { configServers },
    options: { id: 'r1', address: 'r1:1', configServers, restAfterMs: 10_000 },
    disk: { durableMeta: meta, durableIndex: 1, oldestBegunAt: Infinity, oldestBytes: 0 },
    recovered: { meta, changes: { missingBytes: 0 } },
    log: { nextIndex: 1, base: 1 },
    versions: { current: 'v', names: ['v'] },
    space: {},
    random: () => 0.5,
    event: () => undefined,
    send: (to: string) => recipients.push(to),
  }
  const parts = [
    fakeServices(shared),
    { noLeaseBelow: 0 },
    { waiting: () => undefined },
    { due: () => undefined },
    { measure: () => ({}), reportAt: Infinity },
  ]
  const reporter = new Reporter(...(parts as unknown as ConstructorParameters<typeof Reporter>))
  const runFor = (ms: number) => {
    for (const end = shared.now + ms; shared.now < end; shared.now += 10) reporter.tick()
  }
  const hear = (leader: string) =>
    reporter.onAnswer(leader, { kind: 'answer', group: 'g', nonce: '', reason: '', leader, configuration: null })
  return { reporter, toldTo: recipients, runFor, hear }
}

test('a replica sends nothing more once the leader has its report', () => {
  const { toldTo, runFor, hear } = quiescentReplica()
  runFor(50)
  hear('c1')
  runFor(50)
  hear('c1')
  toldTo.length = 0
  runFor(100_000)
  expect(toldTo).toEqual([])
})

test('a new config leader that speaks first gets the report that its predecessor left unanswered', () => {
  const { reporter, toldTo, runFor, hear } = quiescentReplica()
  runFor(50)
  hear('c1')
  runFor(50)
  hear('c1')
  reporter.soon()
  toldTo.length = 0
  hear('c2')
  runFor(500)
  expect(toldTo).toContain('c2')
})
