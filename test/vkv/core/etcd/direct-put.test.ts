// The direct path of etcd's puts, compared with the general path. Two comparisons that always hold force a transaction
// onto the general path, and change nothing else.
import { encodeDelete, encodePut } from '@coppice/vkv/core'
import * as etcd from '@coppice/vkv/etcd'
import { decodeCacheOpened, encodeCacheLease, encodeCacheOpen, encodeMerge } from '@coppice/vkv/internal'
import { expect, test } from 'vitest'
import fc from '../../../kit/seeded-fast-check.ts'
import { bytes, DrivenMachine } from '../../support/machine-help.ts'

const NONE = new Uint8Array(0)
const LEASE = 7n
const ALL = etcd.plainRange(bytes('\0'), bytes('\0'))
const EVENTS = { ...ALL, from: 1, skip: 0, to: 0, prevKv: true, noPut: false, noDelete: false }
const ALWAYS: etcd.Compare = {
  ...{ key: bytes('a'), rangeEnd: NONE, result: etcd.CompareResult.GREATER, target: etcd.CompareTarget.VERSION },
  ...{ value: NONE, createRevision: 0, modRevision: 0, version: -1, lease: 0n },
}

const key = fc.constantFrom('a', 'b', 'c').map(bytes)
const value = fc.constantFrom('', 'x', 'y'.repeat(100)).map(bytes)
const rarely = <T>(rare: T, usual: T) => fc.nat(9).map((n) => (n === 5 ? rare : usual))
const flag = rarely(true, false)
const put = fc.record({ key, value, lease: rarely(LEASE, 0n), prevKv: flag, ignoreValue: flag, ignoreLease: flag })
const compare = fc.record({
  ...{ key, rangeEnd: rarely(bytes('z'), NONE), result: fc.nat(3), target: fc.nat(4), value },
  ...{ createRevision: fc.nat(20), modRevision: fc.nat(20), version: fc.nat(2), lease: fc.constantFrom(0n, LEASE) },
})

type Step = (driven: DrivenMachine, extra: etcd.Compare[]) => unknown

const apply = (driven: DrivenMachine, request: etcd.EtcdRequest) => driven.apply(etcd.encodeEtcdRequest(request))

const transaction = fc.tuple(fc.array(compare, { maxLength: 1 }), put).map(([compare, requestPut]): Step => {
  const branches = { success: [{ requestPut }], failure: [{ requestRange: ALL }] }
  return (driven, extra) => {
    const txn = { compare: [...compare, ...extra], ...branches }
    // An operation is usually a part of a larger buffer.
    const operation = etcd.encodeEtcdRequest({ kind: etcd.OP_ETCD_TXN, floor: 0, txn })
    return driven.apply(Uint8Array.of(0, 0, 0, ...operation).subarray(3))
  }
})

const counter = { type: bytes('counter'), typeVersion: 1, rule: NONE, lca: { version: 0 } }
const OTHER_STEPS: ((key: Uint8Array) => Step)[] = [
  (key) => (driven) => driven.apply(encodePut(key, key, {}, { ttlMs: 1_500 })),
  (key) => (driven) => driven.apply(encodeDelete(key)),
  (key) => (driven) => driven.apply(encodeMerge([{ ...counter, key, incoming: { value: bytes('1') } }])),
  (key) => (driven) => driven.apply(encodeCacheLease(decodeCacheOpened(driven.apply(encodeCacheOpen(1_000))), key)),
  () => (driven) => apply(driven, { kind: etcd.OP_ETCD_GRANT, id: LEASE, ttlSeconds: 2 }),
  () => (driven) => apply(driven, { kind: etcd.OP_ETCD_BEGIN_IMPORT, revision: 5 }),
  () => (driven) => driven.passTo(driven.now + 1_200),
]
const other = fc.tuple(fc.constantFrom(...OTHER_STEPS), key).map(([make, key]) => make(key))

/** Returns everything that clients, watches and other replicas can see of these steps. */
function outcomeOf(steps: readonly Step[], extra: etcd.Compare[]) {
  const driven = new DrivenMachine([], 1024 * 1024)
  const replies = steps.map((step) => step(driven, extra))
  const events = driven.read(etcd.encodeEtcdRequest({ kind: etcd.QUERY_ETCD_EVENTS, events: EVENTS }))
  const hashing = driven.machine.hashing()
  while (hashing.next());
  return { replies, events, changes: driven.changes, hash: hashing.value }
}

test('a put on the direct path has the same reply, changes, history and state as on the general path', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(transaction, transaction, other), { minLength: 10, maxLength: 30 }), (steps) => {
      expect(outcomeOf(steps, [])).toEqual(outcomeOf(steps, [ALWAYS, ALWAYS]))
    }),
    { numRuns: 100 },
  )
})
