// The answers of the Maintenance service that depend on a full disk or on a large backup file.
import { expect, test } from 'vitest'
import { METHODS } from '../../../packages/etcd-api/src/services/index.js'
import { numericId } from '../../../packages/etcd-api/src/services/members.js'
import type { Call, StreamingMethod, UnaryMethod } from '../../../packages/etcd-api/src/services/method.js'

const methodOf = (name: string) =>
  METHODS.find((each) => each.name === `/etcdserverpb.Maintenance/${name}`) as UnaryMethod & StreamingMethod

function callWith(access: object): Call {
  const store = { clerk: {}, status: async () => ({ revision: 1, nextIndex: 2, sizeBytes: 0 }) }
  const gateway = {
    access: { id: 'r1', authMode: () => 'open', audit: () => undefined, ...access },
    leader: { isReachable: async () => true },
    group: { learn: () => undefined, configuration: async () => undefined },
    header: () => ({}),
  }
  return { gateway, token: '', withStore: (work: (store: object) => unknown) => work(store) } as unknown as Call
}

test('Alarm and Status report NOSPACE only while the group refuses writes', async () => {
  const stats = { refusesForRoom: 1 }
  const call = callWith({ stats: () => stats })
  const memberId = numericId('r1')
  // The types of alarms are NONE, which selects all, NOSPACE and CORRUPT.
  const ask = () =>
    Promise.all([
      ...[0, 1, 2].map((alarm) => methodOf('Alarm').unary(call, { action: 0, alarm })),
      methodOf('Status').unary(call, {}),
    ])
  const [full, none] = [{ alarms: [{ memberId, alarm: 1 }] }, { alarms: [] }]
  expect(await ask()).toMatchObject([full, full, none, { errors: [`memberID:${memberId} alarm:NOSPACE `] }])
  stats.refusesForRoom = 0
  expect(await ask()).toMatchObject([none, none, none, { errors: [] }])
})

test("a snapshot's remaining bytes are a lower bound, which is 0 only in the last response", async () => {
  async function* backup() {
    for (const length of [512, 600 * 1024, 1024]) yield new Uint8Array(length)
  }
  const sent: { blob: Uint8Array; remainingBytes?: number }[] = []
  const send = async (response: object) => void sent.push(response as (typeof sent)[number])
  await methodOf('Snapshot').stream(callWith({ backup }), undefined as never, send, undefined as never)
  let left = 512 + 601 * 1024 + 32
  for (const { blob, remainingBytes = 0 } of sent) {
    left -= blob.length
    expect(remainingBytes).toBeLessThanOrEqual(left)
    expect(remainingBytes === 0).toBe(left === 0)
  }
  expect(left).toBe(0)
})
